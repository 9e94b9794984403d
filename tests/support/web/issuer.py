"""An OpenID Connect issuer on loopback. A test can rotate its keys and choose the claims of its tokens."""

from __future__ import annotations

import json
import threading
import time
from base64 import b64encode, urlsafe_b64encode
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from hashlib import sha256
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl, urlsplit

import jwt
from cryptography.hazmat.primitives.asymmetric import ec
from jwt.algorithms import ECAlgorithm


class LoopbackIssuer:
    """address: the issuer's URL. asked: the requested paths. is_away: it responds with 503."""

    def __init__(self) -> None:
        self.address = ""
        self.asked: list[str] = []
        self.is_away = False
        self._keys: dict[str, ec.EllipticCurvePrivateKey] = {}
        self._codes: dict[str, tuple[dict[str, str], str]] = {}
        self.new_key("first")

    def new_key(self, name: str) -> None:
        """Replace all signing keys with a new one."""
        self._keys = {name: ec.generate_private_key(ec.SECP256R1())}

    def token(self, **claims: Any) -> str:
        """A signed token for the audience `finality` that is valid for an hour. A claim set to None is omitted."""
        usual = {"iss": self.address, "aud": "finality", "sub": "ada", "exp": int(time.time()) + 3600}
        (name, key), *_ = self._keys.items()
        payload = {name: value for name, value in {**usual, **claims}.items() if value is not None}
        return jwt.encode(payload, jwt.Key.load(key, "ES256"), "ES256", {"kid": name})

    def sign_in(self, address: str, **claims: Any) -> tuple[str, str]:
        """Sign a user in at the URL that the browser was redirected to. Return the code and the state."""
        asked = dict(parse_qsl(urlsplit(address).query))
        code = f"code-{len(self._codes)}"
        self._codes[code] = (asked, self.token(aud=asked["client_id"], nonce=asked["nonce"], **claims))
        return code, asked["state"]

    def replace_token(self, code: str, **claims: Any) -> None:
        """Replace the token that a code is exchanged for."""
        self._codes[code] = (self._codes[code][0], self.token(**claims))

    def exchange(self, form: Mapping[str, str], login: str) -> dict[str, Any] | None:
        """Exchange a code for a token, once, according to RFC 6749 and RFC 7636. Return None if it is rejected."""
        asked, token = self._codes.pop(form.get("code", ""), ({}, ""))
        digest = urlsafe_b64encode(sha256(form.get("code_verifier", "").encode()).digest()).rstrip(b"=").decode()
        same = (form.get("client_id"), form.get("redirect_uri"), digest, form.get("grant_type"), login) == (
            None,  # Like Okta, it rejects a client that is named both in the header and in the form.
            asked.get("redirect_uri"),
            asked.get("code_challenge"),
            "authorization_code",
            f"Basic {b64encode(b'dashboard:a-client-secret').decode()}",
        )
        return {"id_token": token, "access_token": "opaque", "token_type": "Bearer"} if same else None

    def answer(self, path: str) -> dict[str, Any]:
        """The response to a GET request for this path."""
        if path == "/.well-known/openid-configuration":
            places = {f"{name}_endpoint": f"{self.address}/{name}" for name in ("authorization", "token")}
            return {"issuer": self.address, "jwks_uri": f"{self.address}/keys", **places}
        rows = [
            {**ECAlgorithm.to_jwk(key.public_key(), as_dict=True), "kid": name, "alg": "ES256", "use": "sig"}
            for name, key in self._keys.items()
        ]
        return {"keys": rows}


@contextmanager
def loopback_issuer() -> Iterator[LoopbackIssuer]:
    """Yield a running issuer."""
    issuer = LoopbackIssuer()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            """Serve the discovery document or the keys."""
            issuer.asked.append(self.path)
            self._send(503 if issuer.is_away else 200, issuer.answer(self.path))

        def do_POST(self) -> None:
            """Exchange a code for a token."""
            form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
            found = issuer.exchange(form, self.headers.get("Authorization", ""))
            self._send(400 if found is None else 200, found or {"error": "invalid_grant"})

        def _send(self, status: int, document: dict[str, Any]) -> None:
            body = json.dumps(document).encode()
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, form: str, *values: object) -> None:
            """Suppress the request log."""

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    issuer.address = f"http://127.0.0.1:{server.server_port}"
    threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
    try:
        yield issuer
    finally:
        server.shutdown()
        server.server_close()
