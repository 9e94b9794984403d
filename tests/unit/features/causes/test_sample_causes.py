"""The results for the public samples equal the documentation, and a count of the raw rows that shares no code."""

from __future__ import annotations

import gzip
from collections import defaultdict
from datetime import UTC, datetime

import pytest

from finality.lab.demo import packaged
from support.command import finality
from support.tree import ROOT

PAGE = (ROOT / "docs/monitor/CAUSES.md").read_text("utf-8")


def borg_runs():
    """A job must finish within an hour of its last start. A killed or running job counts only beyond that hour."""
    events = defaultdict(list)
    times = set()
    for line in gzip.decompress(packaged("borg-jobs.csv.gz").read_bytes()).decode().splitlines():
        time, _, job, code, kind = line.split(",")
        times.add(int(time))
        if int(code) <= 6:
            events[job].append((int(time), int(code), kind))
    last = max(times)
    hour = 3_600 * 10**6
    noticed = min(time for time in times if time > hour)  # for the jobs that started before the trace, at the time 0
    for rows in events.values():
        end, code, kind = max(rows)
        start = max((time for time, step, _ in rows if step == 1), default=None)
        is_too_long = start is not None and (last if code == 1 else end) > start + hour
        if code in (2, 3, 4, 6) or (code in (1, 5) and is_too_long):
            is_met = code == 4 and start and not is_too_long
            time = max(start + hour, noticed) if code == 1 else end
            yield {"labels.class": kind}, datetime.fromtimestamp(time / 10**6, UTC), not is_met


def slurm_runs(path):
    for line in gzip.decompress(path.read_bytes()).decode().splitlines():
        cells = line.split("|")
        if not cells[16].startswith("CANCELLED"):
            labels = {"labels.partition": cells[3], "labels.user": cells[8], "labels.node": cells[24]}
            labels["labels.account"] = cells[5]
            yield labels, datetime.fromisoformat(cells[13] + "Z"), cells[16] != "COMPLETED"


def matches(when, labels, ended):
    if "since" in when and not datetime.fromisoformat(when["since"]) <= ended < datetime.fromisoformat(when["until"]):
        return False
    return all(labels[name] == value for name, value in when.items() if name not in ("since", "until"))


def check(report, runs, causes=2):
    misses = sum(missed for *_, missed in runs)
    assert report["jobs"] == len(runs)
    assert report["missed"] == misses
    assert f"{misses:,} of {len(runs):,} runs" in PAGE
    assert len(report["causes"]) == causes
    left = runs
    for cause in report["causes"]:
        inside = [missed for labels, ended, missed in runs if matches(cause["when"], labels, ended)]
        left = [run for run in left if not matches(cause["when"], *run[:2])]
        ratio = sum(inside) / len(inside) / (sum(missed for *_, missed in left) / len(left))
        assert (cause["jobs"], cause["missed"], cause["risk_ratio"]) == (len(inside), sum(inside), round(ratio, 2))
        assert (
            f"| {cause['text']} | {sum(inside) / misses:.0%} | {sum(inside):,} of {len(inside):,} | {ratio:.1f} |"
            in PAGE
        )
    assert report["unexplained"] == sum(missed for *_, missed in left)
    assert f"{report['unexplained']:,} misses match no cause" in PAGE


@pytest.mark.release
def test_the_borg_sample_causes_match_the_docs_and_the_raw_rows(tmp_path):
    files = (packaged("borg-jobs.csv.gz"), "--contracts", packaged("contracts/borg.yaml"))
    check(finality("causes", *files, "--json", folder=tmp_path, seconds=300).document, list(borg_runs()), causes=3)


@pytest.mark.slow
@pytest.mark.outside_data
def test_the_slurm_sample_causes_match_the_docs_and_the_raw_rows(tmp_path, outside_data):
    path = outside_data / "slurm-xdmod" / "sacct-pozidriv.log.gz"
    check(finality("causes", path, "--zone", "UTC", "--json", folder=tmp_path).document, list(slurm_runs(path)))
