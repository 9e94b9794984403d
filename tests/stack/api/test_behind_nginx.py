"""Behind Debian's nginx with a plain `proxy_pass`, nobody reads without a token, and cookies are `Secure`."""

from __future__ import annotations

import shutil
import subprocess
from contextlib import ExitStack, suppress
from pathlib import Path

import httpx
import pytest
from litestar import Litestar

from finality.api.access.session_routes import session_routes
from finality.api.http.error_responses import HANDLERS
from finality.api.http.serve import Server
from finality.lab.stack.tcp_ports import choose_ports
from finality.runtime.telemetry.http_endpoints import Address
from support.api.gate_case import GateCase
from support.engine.installing import PATH, install_packages
from support.waiting import until

pytestmark = pytest.mark.release
# Started by root, nginx runs its workers as `nobody`. The second location imitates newer versions, which use HTTP/1.1.
CONFIGURATION = """
daemon off; pid {folder}/nginx.pid; error_log stderr; events {{}}
http {{
  access_log off;
  client_body_temp_path {folder}/t; proxy_temp_path {folder}/t; fastcgi_temp_path {folder}/t;
  uwsgi_temp_path {folder}/t; scgi_temp_path {folder}/t;
  server {{
    listen 127.0.0.1:{port};
    location /plain/ {{ proxy_pass http://{upstream}/; }}
    location /modern/ {{ proxy_pass http://{upstream}/; proxy_http_version 1.1; proxy_set_header Connection ""; }}
  }}
}}
"""
BROWSER = {"Origin": "https://finality.example.org", "Sec-Fetch-Site": "same-origin"}


def test_requests_through_nginx_are_not_local(tmp_path: Path) -> None:
    if not shutil.which("nginx", path=PATH):
        install_packages(["nginx-light"])
    case = GateCase(is_local=True)
    (port,) = choose_ports(1)
    with ExitStack() as stack:
        app = Litestar([session_routes(case.gate)], exception_handlers=HANDLERS, logging_config=None)
        server = Server(app, Address("127.0.0.1", 0))
        stack.callback(server.close)
        file = tmp_path / "nginx.conf"
        file.write_text(CONFIGURATION.format(folder=tmp_path, port=port, upstream=server.address))
        nginx = stack.enter_context(subprocess.Popen([str(shutil.which("nginx", path=PATH)), "-c", str(file)]))
        stack.callback(nginx.terminate)
        client = stack.enter_context(httpx.Client(trust_env=False, timeout=20))
        proxied = [f"http://127.0.0.1:{port}/{way}/api/v1/session" for way in ("plain", "modern")]

        def responds() -> bool:
            with suppress(httpx.TransportError):
                return client.get(proxied[0]).status_code != 502
            return False

        until(responds, "nginx")
        assert client.get(f"http://{server.address}/api/v1/session").json()["role"] == "admin"
        assert [client.get(url).status_code for url in proxied] == [401, 401]
        token = case.add("admin", None).text
        # Over HTTP/1.1, only the browser's Origin tells nginx from another user of this machine.
        for url, headers in ((proxied[0], {}), (proxied[0], BROWSER), (proxied[1], BROWSER)):
            cookies = client.post(url, json={"token": token}, headers=headers).headers.get_list("set-cookie")
            assert ["; secure" in cookie.lower() for cookie in cookies] == [True, True]
