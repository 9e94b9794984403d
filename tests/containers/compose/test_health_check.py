"""The image's health check follows `/readyz`, and starts no Python, which a busy machine has no time for."""

from __future__ import annotations

import json
import shlex

import pytest

pytestmark = pytest.mark.release
SERVER = """
import http.server, shutil, subprocess, sys, threading

class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(int(sys.argv[1]) if self.path == "/readyz" else 404)
        self.end_headers()
        self.wfile.write(b"it is 200 entries behind\\n")

if sys.argv[1] != "closed":
    threading.Thread(target=http.server.HTTPServer(("127.0.0.1", 9464), Page).serve_forever, daemon=True).start()
# With this environment, no program can be found by its name, and no Python can start.
broken = {"PATH": "/none", "PYTHONHOME": "/none"}
sys.exit(subprocess.run(sys.argv[2:], executable=shutil.which(sys.argv[2]), env=broken).returncode)
"""


@pytest.mark.parametrize(("answer", "code"), [("200", 0), ("503", 1), ("closed", 1)])
def test_the_check_passes_only_for_a_ready_service_and_needs_no_python(engine, answer, code):
    (image,) = json.loads(engine.sh('docker image inspect "$FINALITY_IMAGE"'))
    _, *check = image["Config"]["Healthcheck"]["Test"]
    run = 'docker run --rm --read-only --network none --no-healthcheck --entrypoint python3 "$FINALITY_IMAGE"'
    done = engine.run(f"{run} {shlex.join(['-c', SERVER, answer, *check])}")
    assert done.returncode == code, done
    assert done.stdout == ("" if answer == "closed" else "it is 200 entries behind\n")
