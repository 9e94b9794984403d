"""With `--start-locked`, the API listens on an external address before the first token exists, and lets no one in."""

from __future__ import annotations

import pytest

from serve.own_topics import command
from serve.served import OPTIONS, Served, request, write_config
from support.cases.running import finality
from support.waiting import until

pytestmark = pytest.mark.release
EXTERNAL = ("--listen", "127.0.0.2:0")  # The API treats every address except 127.0.0.1 and ::1 as external.


@pytest.mark.parametrize("words", [("run", "api"), ("serve", "--only", "api")], ids=["run", "serve"])
def test_every_caller_is_rejected_until_the_first_token_exists(serve, stack1, tmp_path, words):
    config = write_config(tmp_path, stack1)
    serve.configs.add(config)
    command(config, "setup", "apply", "--partitions", "1")
    options = (*OPTIONS, *EXTERNAL, "--index", str(tmp_path / "index"), "--start-locked")
    api = Served(finality(tmp_path / "api.log", config, *words, *options))
    try:
        until(lambda: api.page("/readyz")[0] == 200, lambda: f"readiness of {api.process}")
        status, text = request(f"{api.url}/api/v1/jobs")
        assert status == 401
        assert "finality api token add" in text
        event = {"job": "acme/canonical/default/run/1", "phase": "RUNNING"}
        assert request(f"{api.url}/api/v1/events/canonical", event)[0] == 401
        assert request(f"{api.url}/")[0] == 200
        added = command(config, "api", "token", "add", "--name", "me", "--role", "reader", "--tenant", "*", "--json")
        until(lambda: request(f"{api.url}/api/v1/jobs", token=added.document["token"])[0] == 200, "the token to work")
        assert request(f"{api.url}/api/v1/jobs")[0] == 401
    finally:
        api.process.kill()
