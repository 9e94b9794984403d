"""A reconciler's state files speed up its start, and never change a result."""

import json
import subprocess

import pytest

from support.cases.saving_load import LASTING, flush, judge
from support.cases.state_files import damage_state_files, state_folder
from support.cases.workload import Workload, borg_rows
from support.released_source import LAST_RELEASE, start_released, unpack_source
from support.waiting import until


def run_for_a_while(here, service, load):
    """Wait until the service has saved every partition again."""
    service.wait_for_line("recovered 2 partitions")
    saved = [here.marker(partition) for partition in range(2)]
    flush(here, service, load, 1 + max(marker.position if marker else 100 for marker in saved))


def wait_for_log(service, text):
    until(lambda: text in service.output, lambda: f"{text!r} from {service}")


def is_saved(here, partition):
    """Whether the last digest is saved, and the next one is still a few ticks away."""
    return len(here.records("input", partition)) - here.marker(partition).position < 22


def test_a_start_uses_valid_files_and_rebuilds_all_others(case):
    here = case(digest_every=25)
    load = here.feed_load(Workload(borg_rows(LASTING)), each=4)
    words = ("reconciler", "--lease-ms", "1000", "--flush-ms", "0")
    service = here.launch(*words)
    for how in ("lost", "truncated", "swapped", "kept"):
        run_for_a_while(here, service, load)
        here.flush()
        until(lambda: all(is_saved(here, partition) for partition in range(2)), "the last digests to be saved")
        service.kill()
        damage_state_files(here, how)
        service = here.launch(*words)
        service.wait_for_line("recovered 2 partitions")
        assert "2 from the state" in service.output
        assert ("(2 from their files, 0 records)" in service.output) == (how == "kept")
    run_for_a_while(here, service, load)
    service.stop()
    last = here.launch(*words, "--in-memory")
    last.wait_for_line("recovered 2 partitions")
    assert "2 from the state" in last.output
    judge(here, load)


def test_status_warns_when_the_limit_shortens_the_memory(case):
    here = case(digest_every=25, max_finished=20)
    load = here.feed_load(Workload(borg_rows(LASTING)), each=20)
    service = here.finality("run", "reconciler", "--state-dir", str(here.config / "not-a-folder"))
    wait_for_log(service, "so finished runs stay in memory")

    def status(*words):
        command = here.finality("site", "status", "--site", "primary", *words)
        command.assert_exits(0)
        return command.output

    until(lambda: all((marker := here.marker(one)) and marker.items > 20 for one in range(2)), "a save", load.step)
    until(lambda: "warning: 2 partitions reached the limit of 20 finished runs" in status(), "the warning", load.step)
    memory, receivers = json.loads(status("--json"))["sites"][0]["warnings"]
    assert "--max-finished" in memory
    assert "nobody would be told" in receivers
    refused = here.finality("setup", "apply", "--max-finished", "30")
    refused.assert_exits(2)
    assert "--max-finished 20, not 30" in refused.output


@pytest.mark.release
def test_the_last_release_continues_from_a_state_that_was_saved_from_files(case, tmp_path):
    here = case(digest_every=25, fold_version=6, max_finished=200)
    load = here.feed_load(Workload(borg_rows(LASTING)), each=10)
    source = unpack_source(LAST_RELEASE, tmp_path)
    for number in range(2):
        for _ in range(2):
            new = here.launch("reconciler", "--lease-ms", "1000", "--flush-ms", "0")
            run_for_a_while(here, new, load)
            new.stop()
        old = start_released(source, tmp_path / f"old-{number}.log", here.config, "run", "reconciler")
        try:
            wait_for_log(old, "recovered 2 partitions")
            assert "2 from the state" in old.output
            position = max(here.marker(partition).position for partition in range(2))
            until(lambda: min(here.marker(one).position for one in range(2)) > position, "a save", load.step)  # noqa: B023
        finally:
            old.stop()
    here.finality("verify").assert_exits(0)


@pytest.mark.release
def test_a_full_disk_raises_an_alert_and_stops_nothing(case):
    here = case(digest_every=25)
    load = here.feed_load(Workload(borg_rows(LASTING)), each=10)
    folder = state_folder(here)
    folder.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=32m", "tmpfs", folder], check=True)

    def status():
        command = here.finality("site", "status", "--site", "primary")
        until(lambda: command.code is not None, "the status")
        return command.output

    try:
        service = here.finality("run", "reconciler", "--state-dir", str(folder))
        wait_for_log(service, "recovered 2 partitions")
        subprocess.run(["dd", "if=/dev/zero", f"of={folder}/filler", "bs=4k"], capture_output=True, check=False)
        until(lambda: f"the disk of {folder} is full" in status(), "the system alert", load.step)
        judge(here, load)  # This stops the service.
        (folder / "filler").unlink()
        service = here.finality("run", "reconciler", "--state-dir", str(folder))
        wait_for_log(service, "recovered 2 partitions")
        assert "is full" not in service.output
        service.stop()
    finally:
        here.stop()
        subprocess.run(["umount", "--lazy", folder], check=True)
