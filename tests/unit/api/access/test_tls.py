"""The API with a certificate."""

from __future__ import annotations

import json
import ssl
from contextlib import closing
from pathlib import Path
from urllib.request import urlopen

import pytest

from clusters.secured import Authority
from finality.api.http.serve import Server, check_certificate
from finality.client import Finality
from finality.core.errors import UsageError
from finality.features.scripts.api_endpoint import ApiEndpoint
from finality.runtime.telemetry.http_endpoints import Address
from support.api.api_case import ApiCase, model_events
from support.waiting import TIMEOUT_S


def test_api_serves_https_to_a_client_that_trusts_its_ca(tmp_path: Path) -> None:
    authority = Authority(tmp_path)
    cert, key = map(str, authority.issue("api"))
    trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    trust.load_verify_locations(authority.file)
    with closing(ApiCase(tmp_path, model_events())) as case:
        case.read()
        with (
            closing(Server(case.app, Address("127.0.0.1", 0), cert, key)) as server,
            urlopen(f"https://{server.address}/api/v1/jobs?limit=1", timeout=TIMEOUT_S, context=trust) as answer,
        ):
            assert len(json.load(answer)["jobs"]) == 1


def test_the_client_and_the_wrapper_trust_a_private_ca_without_optional_extensions(tmp_path, monkeypatch):
    authority = Authority(tmp_path)
    cert, key = map(str, authority.issue("api"))
    with (
        closing(ApiCase(tmp_path, model_events())) as case,
        closing(Server(case.app, Address("127.0.0.1", 0), cert, key)) as server,
    ):
        case.read()
        url = f"https://{server.address}"
        monkeypatch.setenv("SSL_CERT_FILE", str(Authority(tmp_path, "other").file))
        assert "CERTIFICATE_VERIFY_FAILED" in ApiEndpoint(f"{url}/absent", "", "test").post(b"{}", TIMEOUT_S).detail
        monkeypatch.setenv("SSL_CERT_FILE", str(authority.file))
        assert ApiEndpoint(f"{url}/absent", "", "test").post(b"{}", TIMEOUT_S).status == 404
        assert list(Finality(url).jobs())


def test_a_certificate_needs_its_own_key(tmp_path: Path) -> None:
    authority = Authority(tmp_path)
    (cert, _), (_, other) = authority.issue("api"), authority.issue("other")
    for key in ("", str(other), str(tmp_path / "absent")):
        with pytest.raises(UsageError, match=r"must be used together|specify a matching certificate and key"):
            check_certificate(str(cert), key)
