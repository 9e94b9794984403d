"""A service that cannot begin says so in its log and in the last line of the command."""

from __future__ import annotations

import json
from pathlib import Path

from support.command import finality

AWAY = """
log_format = "text"
[sites.primary]
kafka = {"bootstrap.servers" = "127.0.0.1:1"}
redis = {url = "redis://127.0.0.1:1"}
"""


def test_startup_failure_is_logged_and_ends_with_standard_error_line(tmp_path: Path) -> None:
    (tmp_path / "site.toml").write_text(AWAY)
    words = ("run", "ingest", "--wait", 0, "--log-format", "json")
    done = finality("--config", "site.toml", *words, folder=tmp_path)
    event, last = done.err.splitlines()
    assert done.code == 3, done
    assert done.out == "", done
    assert last.startswith("finality: "), done
    assert "127.0.0.1:1" in last, done
    row = json.loads(event)
    told = [row[name] for name in ("event", "level", "service", "exit_code", "message")]
    assert told == ["failed", "error", "ingest", 3, last.removeprefix("finality: ")]


def test_invalid_log_format_or_level_is_a_usage_error(tmp_path: Path) -> None:
    (tmp_path / "site.toml").write_text(AWAY.replace('"text"', '"jsn"'))
    done = finality("--config", "site.toml", "run", "ingest", folder=tmp_path)
    assert done.code == 2, done
    assert "log_format" in done.err, done
    assert done.err.count("\n") == 1, done
    done = finality("--config", "site.toml", "run", "ingest", "--log-level", "loud", folder=tmp_path)
    assert done.code == 2, done
    assert "'debug', 'info', 'warning', 'error'" in done.err, done
