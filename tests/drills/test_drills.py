"""Drills on real servers: each ends with a report that a stranger can prove with the public key alone, and leaves the
real namespace as it was."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from redis import Redis

from finality.features.drills.scenario import shipped
from finality.features.drills.topic_dumps import Raw
from finality.kafka.client.read_to_end import end_offsets
from finality.kafka.setup.whole_namespace import group_names, remove_namespace, topic_names
from finality.lab.stack import Stack
from finality.site.audit.actor import actor
from support.cases.drill_proof import assert_report_verifies, assert_tampering_is_detected
from support.cases.drill_stopwatch import timed_failover
from support.cases.site_case import SiteCase
from support.cases.workload import Workload, borg_rows
from support.command import faults_of, finality
from support.waiting import until

IN_CI = "quick"
LONG_S = 900.0


def small(name: str, folder: Path) -> Path:
    """A shipped scenario with less load, so that it is about what happens, not about this machine."""
    text = shipped()[name].read_text("utf-8")
    rows = [row for row in text.splitlines() if not row.startswith(("partitions:", "rate:"))]
    path = folder / f"{name}.yaml"
    path.write_text("\n".join([*rows[:1], "partitions: 2", "rate: 200", *rows[1:]]) + "\n")
    return path


def redis_keys(here: SiteCase, prefix: str) -> set[bytes]:
    """Those of namespaces that begin so, at both sites."""
    urls = [url for site in (here.site, here.dr) for url in site.redis.all]
    return {key for url in urls for key in Redis.from_url(url).keys(f"{{{prefix}*")}


def drilled(folder: Path, *words: object) -> tuple[dict[str, Any], Path]:
    """The report of a drill that has met its goals, and where it lies. Times are no matter of tests."""
    done = finality("drills", "run", *words, "--json", folder=folder, seconds=900)
    assert done.code in (0, 1), done
    assert faults_of("drills-run", done.document) == []
    report = done.document["report"]
    missed = [row for row in report["goals"] if not row["met"] and not row["figure"].endswith("_ms")]
    assert report["trouble"] == "", report
    assert missed == [], report
    assert (done.code, report["verdict"]) in ((0, "met"), (1, "missed"))
    return report, folder / done.document["folder"]


def test_the_report_agrees_with_a_recovery_time_that_was_measured_from_outside(tmp_path: Path) -> None:
    with timed_failover(tmp_path / ".finality" / "drills" / "runs", partitions=2) as outside:
        report, folder = drilled(tmp_path, small(IN_CI, tmp_path), "--stack", "--rate", 150)
    (failover,) = report["takeovers"]
    assert None not in (outside.fault_s, outside.command_s, outside.recovered_s), vars(outside)
    for figure, start_s in (("recovery_ms", outside.fault_s), ("published_ms", outside.command_s)):
        # A consumer gets a record only after the projector has committed it, which its timestamp does not include.
        assert -500 < 1000 * (outside.recovered_s - start_s) - failover[figure] < 1_500
    assert failover["command_at"] < failover["epoch_at"]
    assert failover["certified_ms"] < failover["published_ms"]
    assert report["scenario"]["rate"] == 150
    assert len({row["cluster_id"] for row in report["ground"]["clusters"]} - {None}) == 2
    assert report["ground"]["actor"] == actor()
    found = {row["figure"]: row["found"] for row in report["goals"]}
    assert found["recovery_ms"] == failover["recovery_ms"]
    assert found["stranded"] == failover["missed"] + failover["unread"]
    nothing_is_lost_and_the_report_verifies(folder, report, tmp_path)
    assert finality("drills", "key", folder=tmp_path).out.strip() == report["key"]
    changes_are_found(folder, report, tmp_path)


@pytest.mark.release
@pytest.mark.parametrize("name", [name for name in shipped() if name != IN_CI])
def test_drill_meets_its_goals_and_its_report_verifies_by_public_key(name: str, tmp_path: Path) -> None:
    report, folder = drilled(tmp_path, small(name, tmp_path), "--stack")
    if name in ("link-lost", "witness-lost"):
        assert report["takeovers"] == []
        assert report["pause_ms"] < 15_000  # A site that had lost its backing would pause for more than 20 s.
    if name in ("site-lost", "site-cut-off"):
        assert [row["started_by"] for row in report["takeovers"]] == ["standby"]
        assert "raw/primary/log.g2.ndjson.gz" in report["files"]
    nothing_is_lost_and_the_report_verifies(folder, report, tmp_path)


@pytest.mark.release
def test_a_site_rereads_its_own_sources_if_the_lost_site_had_read_them(tmp_path: Path) -> None:
    steps = [
        "{wait: 2s, do: takeover}",
        "{wait: 8s, do: pause, what: first.copier}",
        "{wait: 4s, do: kill, what: second}",
        "{do: takeover, kind: forced}",
        "{do: resume, what: first.copier}",
        "{wait: 3s, do: start, what: second}",
        "{wait: 20s, do: heal}",
    ]
    path = tmp_path / "failover-back.yaml"
    path.write_text(f"title: A failover back\npartitions: 2\nrate: 200\nsteps: [{', '.join(steps)}]\n")
    report, _ = drilled(tmp_path, path, "--stack")
    assert report["takeovers"][1]["stranded"] > 0
    assert report["lost"] == 0


def nothing_is_lost_and_the_report_verifies(folder: Path, report: dict[str, Any], tmp_path: Path) -> None:
    """These checks apply to every shipped scenario."""
    assert None not in [row["recovery_ms"] for row in report["takeovers"]]
    assert None not in [row["pause_ms"] for row in report["takeovers"] if row["kind"] == "planned"]
    assert (report["lost"], report["equal"]) == (0, True)
    assert report["load"]["records"] > 500
    found = {row["figure"]: row["found"] for row in report["goals"]}
    assert found["notified_ms"] > found["unnotified"] == found["not_rerun_once"] == found["healthy_touched"] == 0
    assert found["consumer_missed"] == found["consumer_extra"] == 0
    assert sum(1 for _ in Raw(folder).rows("", "consumer.ndjson.gz")) > 50
    assert list((tmp_path / ".finality" / "drills" / "runs").iterdir()) == []
    assert_report_verifies(folder, report["key"], tmp_path)


def changes_are_found(folder: Path, report: dict[str, Any], tmp_path: Path) -> None:
    """One changed figure, one changed byte, a wrong key: named, exit 4."""
    text = (folder / "report.json").read_text()

    (folder / "report.json").write_text(text.replace('"lost":0', '"lost":1'))
    found = finality("drills", "verify", folder, "--key", report["key"], "--json", folder=tmp_path)
    assert found.code == 4
    assert {row["what"] for row in found.document["differences"]} >= {"signature", "lost"}
    (folder / "report.json").write_text(text)

    assert_tampering_is_detected(folder, report["key"], tmp_path)

    found = finality("drills", "verify", folder, "--key", "0" * 64, folder=tmp_path)
    assert found.code == 4, found
    assert "signature" in found.err, found


def test_a_drill_leaves_the_real_namespace_alone(sites: Callable[..., SiteCase]) -> None:
    here = sites()
    work = Workload(borg_rows(2_000))
    here.launch("reconciler", "--lease-ms", "1000")
    here.launch("ingest")
    here.copier()
    here.launch("reconciler", "--site", "dr", "--lease-ms", "1000")
    load = here.raw_load(work, each=2)
    until(lambda: here.watch.read() or here.watch.blocks, "a first block", load.step)
    known = {site.name: topic_names(site.kafka, f"{here.namespace}.") for site in (here.site, here.dr)}
    votes = {key for key in redis_keys(here, f"{here.namespace}.") if b":vote:" in key}
    assert votes

    def slowly() -> None:
        load.step()
        time.sleep(0.2)

    planned = str(small("planned", here.folder))
    drill = here.finality("drills", "run", planned, "--out", str(here.folder / "drills"))
    until(lambda: drill.code is not None, lambda: f"the end of {drill}", slowly, LONG_S)
    load.finish()
    here.flush()

    for site in (here.site, here.dr):
        assert topic_names(site.kafka, f"{here.namespace}.") == known[site.name]
        assert topic_names(site.kafka, f"{here.namespace}-drill-") == []
        assert group_names(site.kafka, f"{here.namespace}-drill-") == []
    assert redis_keys(here, f"{here.namespace}-drill-") == set()
    assert redis_keys(here, f"{here.namespace}.") >= votes
    (report,) = (here.folder / "drills").glob("*/report.json")
    document = json.loads(report.read_bytes())
    assert document["trouble"] == ""
    assert (document["untouched"], document["clean"], document["ground"]["killed"]) == (True, True, "services")
    here.await_outcomes(work)  # each event counts once, no other one does
    here.stop()
    assert_report_verifies(report.parent, document["key"], here.folder)
    counted = sum(here.watch.views[partition].tip.index > 0 for partition in here.watch.views)
    assert counted == len(here.watch.views)
    assert sum(end_offsets(here.kafka, here.site.names.raw("google-borg")).values()) == len(work.rows)


@pytest.mark.release
def test_the_next_drill_removes_what_a_killed_one_left(sites: Callable[..., SiteCase]) -> None:
    here = sites()
    out = str(here.folder / "drills")
    planned = str(small("planned", here.folder))
    killed = here.finality("drills", "run", planned, "--out", out)
    killed.wait_for_line("sending 200 events per second")
    left = f"{here.namespace}-drill-"
    until(lambda: any(b":vote:" in key for key in redis_keys(here, left)), "a vote")
    killed.kill()
    assert topic_names(here.kafka, left)
    until(lambda: not list((here.folder / "drills" / "runs").glob("*/")), "the end of its services")
    again = here.finality("drills", "run", planned, "--out", out)
    again.wait_for_line(f"removed the namespace {left}")
    assert "left over from a drill that was killed" in again.output
    until(lambda: again.code is not None, lambda: f"the end of {again}", timeout_s=LONG_S)
    assert (topic_names(here.kafka, left), redis_keys(here, left)) == ([], set())


@pytest.mark.release
@pytest.mark.parametrize("what", ["broker", "redis"])
def test_a_drill_whose_server_dies_says_so_in_its_report(
    what: str, sites: Callable[..., SiteCase], stack1: Stack, tmp_path: Path
) -> None:
    here = sites()
    drill = here.finality("drills", "run", str(small("planned", here.folder)), "--out", str(tmp_path))
    drill.wait_for_line("dr is a standby and ready to take over")
    server = stack1.brokers("dr")[0] if what == "broker" else stack1.redis
    assert server is not None
    server.kill()
    try:
        until(lambda: drill.code is not None, lambda: f"the end of {drill}", timeout_s=LONG_S)
    finally:
        server.start(deadline_s=120)
    (report,) = tmp_path.glob("*/report.json")
    document = json.loads(report.read_bytes())
    assert document["verdict"] == "broken"
    assert document["trouble"]
    assert document["clean"] is False  # nobody could look
    found = finality("drills", "verify", report.parent, "--key", document["key"], folder=tmp_path)
    assert found.code == 0, found
    for site in (here.site, here.dr):
        remove_namespace(site.kafka, document["ground"]["namespace"])
