"""`finality site` while nothing can be reached."""

from __future__ import annotations

from pathlib import Path

from support.command import faults_of, finality

AWAY = """
[sites.primary]
kafka = {"bootstrap.servers" = "127.0.0.1:1"}
redis = {url = "redis://127.0.0.1:1"}
voters = ["r1", "r2"]
"""


def test_status_reports_unreachable_servers(tmp_path: Path) -> None:
    (tmp_path / "site.toml").write_text(AWAY)
    done = finality("--config", "site.toml", "site", "status", "--json", folder=tmp_path)
    assert done.code == 3, done
    assert faults_of("site-status", done.document) == []
    (site,) = done.document["sites"]
    assert site["active"] is None
    assert [row["lives"] for row in site["voters"]] == [None, None]
    assert "127.0.0.1:1" in site["unreachable"][0]
    assert len(done.err.splitlines()) == 1


def test_status_names_the_outputs_that_are_turned_off(tmp_path: Path) -> None:
    (tmp_path / "site.toml").write_text(f"{AWAY}[outputs]\ndeltas = false\noutcomes = false\n")
    done = finality("--config", "site.toml", "site", "status", folder=tmp_path)
    assert "this configuration turns off outputs.deltas, outputs.outcomes; " in done.out


def test_setup_plan_needs_no_server(tmp_path: Path) -> None:
    (tmp_path / "site.toml").write_text(AWAY)
    done = finality("--config", "site.toml", "setup", "plan", "--json", folder=tmp_path)
    assert done.code == 0, done
    assert faults_of("setup-plan", done.document) == []
    assert "finality.input" in {row["name"] for row in done.document["topics"]}
