"""Logins from a kubeconfig, against a stand-in server."""

from __future__ import annotations

import json
import sys
from base64 import b64encode
from contextlib import closing

import pytest

from clusters.secured import Authority
from finality.core.errors import UsageError
from finality.features.kubernetes.client import Client, Refusal
from finality.features.kubernetes.login import login_of
from support.web.raw_servers import RawServer, response

PLUGIN = """import json, pathlib
count = pathlib.Path(__file__).with_name("count")
count.write_text(count.read_text() + "x" if count.exists() else "x")
print(json.dumps({"status": {"token": count.read_text()}}))
"""


def kubeconfig(folder, cluster, user):
    parts = {"cluster": cluster, "user": user, "context": {"cluster": "c", "user": "c", "namespace": "batch"}}
    lists = {f"{kind}s": [{"name": "c", kind: entry}] for kind, entry in parts.items()}
    (folder / "config").write_text(json.dumps({"current-context": "c", **lists}))
    return str(folder / "config")


def test_a_plugins_token_is_kept_until_the_server_rejects_it(tmp_path):
    authority = Authority(tmp_path)
    (tmp_path / "plugin.py").write_text(PLUGIN)
    with closing(RawServer(authority.issue("api"))) as server:
        cluster = {"server": server.url, "certificate-authority-data": b64encode(authority.file.read_bytes()).decode()}
        user = {"exec": {"command": sys.executable, "args": [str(tmp_path / "plugin.py")]}}
        login = login_of(kubeconfig(tmp_path, cluster, user), "")
        answers = iter([response(200, b"{}"), response(401, b'{"message": "Unauthorized"}'), response(200, b"{}")])
        server.reply = lambda request: next(answers)
        with closing(Client(login)) as client:
            client.send("GET", "/version")
            with pytest.raises(Refusal, match="Unauthorized"):
                client.send("GET", "/version")
            client.send("GET", "/version")
    assert [row.headers["authorization"] for row in server.received] == ["Bearer x", "Bearer x", "Bearer xx"]
    assert login.namespace == "batch"


@pytest.mark.parametrize(
    ("user", "context", "message"),
    [({}, "other", "has no context 'other'"), ({"client-certificate": "gone.crt"}, "", r"gone\.crt: No such file")],
)
def test_an_unusable_kubeconfig_is_a_usage_error(tmp_path, user, context, message):
    with pytest.raises(UsageError, match=message):
        login_of(kubeconfig(tmp_path, {"server": "https://127.0.0.1:1"}, user), context)
    (tmp_path / "config").write_text("[not: a: kubeconfig")
    with pytest.raises(UsageError, match="not a valid kubeconfig"):
        login_of(str(tmp_path / "config"), "")
