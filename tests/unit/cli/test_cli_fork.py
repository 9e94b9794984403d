"""`finality site fork` for people, and the file that it keeps."""

from __future__ import annotations

import base64
import json
from pathlib import Path
from typing import Any

import pytest

from finality.cli import site_fork
from finality.cli.main import command_line
from finality.core.errors import DependencyError, Failed
from finality.site.fork.report import Keep
from support.histories.fork_reports import forked, report
from support.histories.parted import SOURCE_TOPIC


@pytest.fixture
def _configured(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "site.toml").write_text('[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:1"}\n')
    monkeypatch.chdir(tmp_path)


@pytest.mark.usefixtures("_configured")
def test_text_report_lists_missing_records_and_the_recovery_command(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    sites = forked()
    sites.new.ingest(12, opens=True)
    found = report(sites)
    monkeypatch.setattr(site_fork, "fork_of", lambda context, epoch, keep, progress, in_order: (found, ""))
    with pytest.raises(
        Failed, match=r"dr is missing 1 record that primary had ingested; wait .* ingest --from primary --site dr"
    ):
        command_line("site")(["--config", "site.toml", "site", "fork"], standalone_mode=False)
    lines = [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]
    assert lines[0] == "epoch 2: dr took over from primary at 2023-11-14T22:13:20.000Z, forced (primary: power off)"
    assert lines[3] == f"0 13 12 {found['partitions'][0]['index']} 2 2 1"
    assert lines[4] == "not replicated: 2 source records from the last 20 ms; 1 OFFERED, 1 OPEN"
    assert f"0@13 event t/s/i/run/12 {SOURCE_TOPIC} 0@12 OFFERED at 15" in lines
    assert "t/s/i/run/13 SATISFIED open" in lines


@pytest.mark.usefixtures("_configured")
def test_text_report_calls_the_loss_at_an_unreachable_site_unknown(monkeypatch, capsys):
    found = report(forked(), away=True)
    monkeypatch.setattr(site_fork, "fork_of", lambda context, epoch, keep, progress, in_order: (found, "no broker"))
    with pytest.raises(DependencyError):
        command_line("site")(["--config", "site.toml", "site", "fork", "--save", "x.ndjson"], standalone_mode=False)
    printed = capsys.readouterr()
    assert printed.out.endswith("not replicated: unknown, because primary is unreachable\n")
    assert "0 records" not in printed.err


@pytest.mark.parametrize(
    ("records", "text"),
    [
        (0, "dr is missing 3 unread records from the source topics of primary;"),
        (2, "dr is missing 2 records that primary had ingested, and 3 unread records from the source topics of"),
    ],
)
def test_error_names_only_the_kinds_of_records_that_are_missing(records, text):
    sums = {"fates": {"OPEN": records}, "unread": 3}
    found = {"from": {"site": "primary"}, "to": {"site": "dr"}, "orphans": [], "sums": sums}
    with pytest.raises(Failed, match=text):
        site_fork._judge(found, 0)


@pytest.mark.usefixtures("_configured")
def test_save_option_writes_unreplicated_records_with_their_bytes(monkeypatch: pytest.MonkeyPatch) -> None:
    sites = forked()

    def told(context: object, epoch: int, keep: Keep, progress, in_order) -> tuple[dict[str, Any], str]:
        assert in_order
        return report(sites, keep=keep), "no broker answers"

    monkeypatch.setattr(site_fork, "fork_of", told)
    with pytest.raises(
        DependencyError, match="cannot determine which records exist only at primary: no broker answers"
    ):
        command_line("site")(["--config", "site.toml", "site", "fork", "--save", "x.ndjson"], standalone_mode=False)
    rows = [json.loads(line) for line in Path("x.ndjson").read_text("utf-8").splitlines()]
    assert [(row["partition"], row["offset"], base64.b64decode(row["value"])) for row in rows] == [
        (0, record.offset, record.value) for record in sites.old.inputs[13:]
    ]
    assert [(name, base64.b64decode(content)) for name, content in rows[0]["headers"]] == [
        *sites.old.inputs[13].headers
    ]
