"""On real servers, the probe leads to a heartbeat, and a disabled receiver becomes a system alert."""

import threading
import time
from contextlib import closing
from http.server import BaseHTTPRequestHandler, HTTPServer

from serve.served import write_config
from support.command import finality
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer


class Outside(BaseHTTPRequestHandler):
    """It counts heartbeats, and answers notifications with 410 Gone."""

    def do_GET(self):
        self.server.beats += 1
        self.send_response(200)
        self.end_headers()

    def do_POST(self):
        self.rfile.read(int(self.headers["content-length"]))
        self.send_error(410)

    def log_message(self, *_):
        pass


def test_the_heartbeat_is_called_and_a_disabled_receiver_is_reported(serve, stack1, tmp_path, request):
    outside = HTTPServer(("127.0.0.1", 0), Outside)
    outside.beats, url = 0, f"http://127.0.0.1:{outside.server_port}"
    threading.Thread(target=outside.serve_forever, daemon=True).start()
    request.addfinalizer(outside.server_close)
    request.addfinalizer(outside.shutdown)
    with closing(WebhookServer(lambda: time.time_ns() // 10**6)) as operator:
        hook = f'kind = "webhook"\nkey = "{SECRET}"\nurl = '
        more = f'[alerts]\nproxy = "none"\nheartbeat_url = "{url}/ping"\n[alerts.receivers.team]\n{hook}"{url}/team"\n'
        more += f'[alerts.receivers.operator]\n{hook}"{operator.url}"\ncauses = ["SYSTEM"]\n'
        config = write_config(tmp_path, stack1, more=more)
        served = serve(config)

        def run(*words):
            return finality("--config", config, *words, folder=tmp_path)

        until(lambda: outside.beats, lambda: f"a heartbeat from {served.process}")
        assert (
            served.get("jobs")["jobs"] == run("jobs", "list", "--json").document["jobs"] == operator.notifications == []
        )
        served.send("acme/canonical/prod/nightly/1", "FAILED")
        until(lambda: operator.bodies, lambda: f"a system alert from {served.process}")
        assert [body["data"]["contract"] for body in operator.bodies] == ["primary/receiver/team"]
        until(lambda: "RECEIVER_DISABLED" in run("site", "status").err, "the alert in the site's status")
        assert served.events("monitor_failing") == []
