"""When a service of `finality run` follows the role of its site."""

from __future__ import annotations

import pytest
from typer.testing import CliRunner

from finality.cli import run
from finality.cli.main import command_line
from finality.components.reloading.rebuild_components import SUPERVISOR

SITES = "".join(
    f'[sites.{name}]\nkafka = {{"bootstrap.servers" = "127.0.0.1:1"}}\nredis = {{url = "redis://127.0.0.1:{port}/0"}}\n'
    for port, name in enumerate(("primary", "dr"), 2)
)
WITNESS = '[failover]\nwitness = {url = "redis://127.0.0.1:4/0"}\n'


@pytest.mark.parametrize(
    ("settings", "words", "service"),
    [
        (WITNESS, ["ingest"], SUPERVISOR),
        (WITNESS, ["copier"], SUPERVISOR),
        (WITNESS, ["ingest", "--site", "dr", "--from", "primary"], "ingest"),
        ("", ["ingest", "--follow-role"], SUPERVISOR),
        ("", ["ingest"], "ingest"),
    ],
)
def test_automatic_failover_needs_no_option(tmp_path, monkeypatch, settings, words, service):
    started = []
    monkeypatch.setattr(run, "run_process", lambda host, main, *_: started.append(main.labels["service"]))
    (tmp_path / "finality.toml").write_text(SITES + settings)
    arguments = ["--config", str(tmp_path / "finality.toml"), "run", *words]
    CliRunner().invoke(command_line("run"), arguments, catch_exceptions=False)
    assert started == [service]
