"""One installation is verified, archived, drilled and restored while it ages. The tests depend on their order."""

from __future__ import annotations

import json
import shutil
import time
from collections.abc import Iterator
from itertools import count, pairwise
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from aged.proved_installation import PARTITIONS, Installation
from finality.core.errors import DependencyError, Failed
from finality.core.log.partition_copy import LogTail
from finality.core.records import Record
from finality.features.archive.check import verify_archived
from finality.features.archive.layout import Track, streams_in
from finality.features.archive.store import FolderStore
from finality.features.archive.writer import ArchiveWriter
from finality.kafka.oldest_readable_block import log_head
from finality.lab.stack import Stack
from finality.options import ArchiveOptions
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.snapshot_keeper import keep_snapshot
from finality.settings import load_context
from finality.site.open_site import open_site
from finality.site.verify import verify_partition
from serve.served import Served, request
from support.cases.drill_proof import assert_report_verifies
from support.command import faults_of, finality
from support.servers.aging import DAYS, age, mark
from support.servers.minio import running_minio
from support.waiting import until

pytestmark = pytest.mark.release
DRILL = "title: Over\ngoals: {missed: 0}\nsteps:\n  - {do: takeover}\n"


@pytest.fixture(scope="module")
def here(stack1: Stack, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Installation]:
    """Day 1 has ended. Each partition has a snapshot from that day, and a later one."""
    made = Installation(tmp_path_factory.mktemp("aged"), stack1)
    try:
        made.start()
        made.await_snapshots()
        ArchiveWriter(made.case.site.context, FolderStore(made.folder / "neglected"), SERVICE_LOG).write()
        made.work()
        made.old = made.await_snapshots()
        made.work()
        yield made
    finally:
        made.case.close()


def checks(verdict: dict[str, Any]) -> list[str]:
    assert verdict["ok"], verdict
    return [row["check"] for row in verdict["ranges"]]


def flipped(data: bytes, at: int) -> bytes:
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :]


def await_archive(here: Installation, site: str) -> None:
    """Wait until the running archivers have everything that a site's log holds now."""
    store = FolderStore(here.archive)
    opened = here.sites[site]
    ends = mark(opened)

    def has_all() -> bool:
        tracks = [Track(store, one, "log", at) for one in streams_in(store) if one.site == site for at in PARTITIONS]
        return bool(tracks) and all((row.end or 0) >= ends[opened.names.topic("log"), row.partition] for row in tracks)

    until(has_all, f"the archive of {site}")


def test_on_day_1_everything_is_recomputed(here: Installation) -> None:
    done = here.run("verify", "--partition", 0)
    assert done.code == 0
    assert done.err.splitlines()[-1] == "every certified entry of primary matches its input"


def test_a_writer_that_is_killed_after_any_file_leaves_no_gap_and_no_duplicate(here: Installation) -> None:
    class Dying(FolderStore):
        has_written = False

        def put(self, path: str, data: bytes) -> None:
            if self.has_written:
                raise DependencyError("killed")
            super().put(path, data)
            self.has_written = True

    await_archive(here, "primary")
    here.case.stop()
    folder = here.folder / "interrupted"
    for _ in count():
        try:
            ArchiveWriter(here.case.site.context, Dying(folder), SERVICE_LOG).write()
            break
        except DependencyError:
            (stream,) = streams_in(FolderStore(folder))
            assert all(verify_archived(ArchiveOptions(str(folder)), stream, at)["ok"] for at in PARTITIONS)
    for kind in ("input", "log"):
        for at in PARTITIONS:
            track = Track(FolderStore(folder), stream, kind, at)
            assert all(one.end == other.first for one, other in pairwise(track.files))
            kept = [(row.offset, row.key, row.value, row.headers) for row in track.records(0)]
            assert kept == [(r.offset, r.key, r.value, list(r.headers)) for r in here.case.site.records(kind, at)]


def test_on_day_8_a_flipped_byte_in_an_old_block_or_a_snapshot_is_found(here: Installation) -> None:
    def change(kind: str, record: Record) -> Record:
        value = record.value or b""
        if (kind, record.partition) == ("log", 0) and b"prod/run/" in value and not blocks:
            blocks.append(json.loads(value)["first"])
            return replace(record, value=flipped(value, value.index(b"prod/run/")))
        if (kind, record.partition, record.offset) == ("snapshots", 1, 0):
            return replace(record, value=flipped(value, len(value) // 2))
        return record

    blocks: list[int] = []
    clone = here.clone("flipped", change)
    prefix = clone.names.namespace
    old = here.old["primary"]
    age(clone, 8, {(clone.names.topic("input"), at): old[here.case.site.names.topic("input"), at] for at in PARTITIONS})
    done = here.run("verify", "--json", config=Path(clone.context.path))
    assert done.code == 4
    assert faults_of("verify", done.document) == []
    block, snapshot = (row["difference"] for row in done.document["partitions"])
    assert block["class"] == "LOG"
    assert block["index"] == blocks[0]
    assert snapshot["class"] == "SNAPSHOT"
    assert "offset 0 of" in snapshot["detail"]
    assert "CHAIN_DIFFERS" in done.err
    here.delete_topics(clone, f"{prefix}.")


@pytest.mark.parametrize("day", DAYS)
def test_services_restart_and_everything_that_is_retained_is_verified(here: Installation, day: int) -> None:
    for served in here.served.values():
        served.process.kill() if day == 31 else served.process.stop()
    for name, site in here.sites.items():
        age(site, day, here.old[name])
    here.start()
    learner = here.case.finality("run", "learner", "--replica", "l1", "--log-format", "json")
    here.work()

    for name, site in here.sites.items():
        verdict = verify_partition(site.context, name, 0)
        first = here.old[name][site.names.topic("input"), 0]
        oldest = min(row.marker.index for row in here.snapshots(name, 0) if row.marker.offset + 1 >= first)
        assert checks(verdict) == ["chain", "recomputed"]
        assert verdict["ranges"][1]["first"] == oldest + 1
        assert verdict["ranges"][1]["last"] == verdict["entries"]
        assert (verdict["expired"] > 0) == (day == 401)
        assert verdict["note"] == ""

    done = here.run("verify", "--partition", 1)
    assert done.code == 0, done
    assert "only by hash chain" in done.err, done
    assert "every certified entry" not in done.err, done
    assert ("no longer holds" in done.err) == (day == 401)

    status, text = request(f"{here.served['primary'].url}/api/v1/jobs/{here.jobs[-1]}/verify", {})
    assert status == 200, text
    assert checks(json.loads(text)) == ["chain", "recomputed"], text

    for row in here.document("verify-against", "verify", "--against", "dr")["partitions"]:
        assert (0 < row["compared"] < row["index"]) if day == 401 else (row["compared"] == row["index"] > 0)

    until(lambda: '"event":"compared"' in learner.output.replace(" ", ""), lambda: f"the comparison of {learner}")
    learner.stop()
    compared = [json.loads(line) for line in learner.output.splitlines() if '"compared"' in line][-1]
    assert compared["entries"] == compared["equal"] > 0
    assert compared["skipped"] > 0


def test_acceptance_can_start_at_the_oldest_retained_block(here: Installation) -> None:
    for name, site in here.sites.items():
        head = log_head(site.kafka, site.names, site.genesis_value, site.home, 0)
        assert head.offset - here.old[name][site.names.topic("log"), 0] in (0, 1)
        tail = LogTail(site.home, head.tip, head.log_records)
        assert {tail.take(record) for record in site.records("log", 0, head.offset)} <= {"", "COPY_OUT_OF_TURN"}
        assert tail.tip.index >= here.snapshots(name, 0)[-1].marker.index


def test_the_archive_alone_recomputes_what_kafka_has_lost(here: Installation, tmp_path: Path) -> None:
    await_archive(here, "primary")
    shutil.copytree(here.archive, tmp_path / "copy", ignore=shutil.ignore_patterns(".*"))
    done = finality("verify", "--archive", "copy", "--json", folder=tmp_path)
    assert done.code == 0, done
    assert faults_of("verify-archive", done.document) == [], done
    (stream,) = done.document["streams"]
    assert [(checks(row), row["expired"]) for row in stream["partitions"]] == [(["recomputed"], 0)] * 2
    assert all(row["snapshots"] for row in stream["partitions"])
    (last_gap,) = here.served["primary"].metric("finality_archive_last_gap_timestamp_seconds")
    assert last_gap[1] == 0

    for kind in ("input", "log", "snapshots", "control", "notes"):
        file = min((tmp_path / "copy" / kind).glob("*/0/*"))
        sound = file.read_bytes()
        file.write_bytes(flipped(sound, len(sound) // 2))
        done = finality("verify", "--archive", "copy", "--partition", 0, folder=tmp_path)
        assert done.code == 4, done
        assert "ARCHIVE_DAMAGED" in done.err, done
        assert file.name in done.err, done
        file.write_bytes(sound)


def test_an_archive_that_retention_overtook_reports_its_gap_and_continues(here: Installation) -> None:
    config = here.config("neglected", "primary", ArchiveOptions("neglected"), here.case.namespace)
    done = here.run("archive", "write", "--once", config=config)
    assert done.code == 1, done
    assert "before they were archived" in done.err, done
    assert here.run("archive", "write", "--once", config=config).code == 0
    continuous = Served(here.case.finality("archive", "write", config=config))
    continuous.logs("running", service="archive")
    continuous.process.stop()
    assert continuous.process.code == 0
    (stream,) = here.document("archive-status", "archive", "status", config=config)["streams"]
    lost = {gap["topic"]: gap["last"] + 1 for gap in stream["partitions"][0]["gaps"]}
    assert lost == {kind: here.old["primary"][here.case.site.names.topic(kind), 0] for kind in ("input", "log")}
    verified = here.document("verify-archive", "verify", "--archive", "neglected", "--partition", 0)
    (verdict,) = verified["streams"][0]["partitions"]
    assert checks(verdict) == ["recomputed", "chain", "recomputed"]
    assert verdict["expired"] > 0
    assert "gaps" in verdict["note"]


def test_a_drill_on_day_401_is_proved_and_the_archive_follows_the_failover(here: Installation, tmp_path: Path) -> None:
    (tmp_path / "over.yaml").write_text(DRILL)
    out = tmp_path / "drills"
    drill = here.case.finality(
        "drills", "run", str(tmp_path / "over.yaml"), "--for-real", "--confirm", "dr", "--out", str(out)
    )
    until(lambda: drill.code is not None, lambda: f"the end of {drill}", timeout_s=300)
    (path,) = out.glob("*/report.json")
    report = json.loads(path.read_bytes())
    assert (report["trouble"], report["equal"], report["leads"]["site"]) == ("", True, "dr")
    assert "since" in report["ground"]
    assert "raw/dr/state.ndjson.gz" in report["files"]
    assert "computation from the last checkpoint" in path.with_suffix(".html").read_text()
    assert_report_verifies(path.parent, report["key"], tmp_path)

    here.work(here.served["dr"])
    await_archive(here, "dr")
    streams = here.document("verify-archive", "verify", "--archive", here.archive, "--partition", 0)["streams"]
    assert [(row["site"], checks(row["partitions"][0])[-1]) for row in streams][1:] == [("dr", "recomputed")]


def test_a_site_is_restored_from_a_bucket_and_continues(here: Installation, tmp_path: Path) -> None:
    before = here.outcomes(here.served["dr"])
    here.case.stop()
    with running_minio(tmp_path) as bucket:
        source = here.config("bucket", "dr", bucket, here.case.namespace)
        assert here.run("archive", "write", "--once", config=source).code == 0
        assert here.run("archive", "write", "--once", config=source).err.endswith(": 0 new bytes\n")
        denied = here.config("denied", "dr", replace(bucket, secret_access_key="not-the-secret"), here.case.namespace)
        done = here.run("archive", "status", config=denied)
        assert done.code == 2, done
        assert "SignatureDoesNotMatch" in done.err, done
        assert "not-the-secret" not in done.err, done
        assert "already holds a site" in here.run("archive", "restore", config=source).err

        target = here.config("restored", "dr", bucket)
        restored = here.document("archive-restore", "archive", "restore", config=target)
        assert [row["snapshot_index"] > 0 for row in restored["partitions"]] == [True, True]
        here.delete_topics(here.case.dr, f"{here.case.namespace}.restored.control")  # As if it had been interrupted.
        assert here.document("archive-restore", "archive", "restore", config=target) == restored

        served = here.serve("dr", target)
        until(lambda: served.page("/readyz")[0] == 200, lambda: f"the start of {served.process}")
        assert request(f"{served.url}/api/v1/jobs")[0] == 401
        words = ("api", "token", "add", "--name", "restorer", "--role", "admin", "--tenant", "*", "--json")
        served.token = here.run(*words, config=target).document["token"]
        until(lambda: request(f"{served.url}/api/v1/jobs", token=served.token)[0] == 200, "the token")
        here.work(served)  # These jobs started at the old site.
        here.reject(open_site(load_context(str(target)), "dr"), b"not an event")  # Its offset is below its position.
        recent = dict(sorted(before.items(), key=lambda row: int(row[0].rpartition("/")[2]))[-90:-30])
        assert recent.items() <= here.outcomes(served).items()
        (verdict,) = here.document("verify", "verify", "--partition", 0, config=target)["partitions"]
        assert checks(verdict) == ["chain", "recomputed"]
        served.process.stop()
        streams = here.document(
            "verify-archive", "verify", "--archive", bucket.location, "--partition", 0, config=target
        )
        assert [row["site"] for row in streams["streams"]] == ["dr", "dr"]


def test_verify_without_snapshots_topic_recomputes_less_and_warns(here: Installation) -> None:
    site = here.case.dr
    with_snapshots = verify_partition(site.context, "dr", 0)
    before = len(here.snapshots("dr", 0))
    assert keep_snapshot(site, 0, 3600) > time.time() + 1800  # The last one is recent enough.
    assert len(here.snapshots("dr", 0)) == before
    here.delete_topics(site, site.names.snapshots)
    with pytest.raises(Failed, match="run 'finality setup apply'"):
        keep_snapshot(site, 0)
    done = here.run("verify", "--site", "dr", "--partition", 0)
    assert done.code == 0, done
    assert "only the newest checkpoint could be used" in done.err, done
    assert verify_partition(site.context, "dr", 0)["recomputed"] < with_snapshots["recomputed"]
