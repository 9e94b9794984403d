"""How the verifier's memory grows with a partition's finished runs, in `finality verify` and in a voter that wraps it.

Two sites of fold version 4 get one partition each, and one has ten times the runs of the other. Each step runs in a new
process. The runs are those of `finished_runs_voter.py`.
"""

from __future__ import annotations

import tempfile
import time
from functools import partial
from pathlib import Path

from confluent_kafka import OFFSET_END, TopicPartition
from confluent_kafka.admin import AdminClient

from bench import finished_runs_voter as voter
from bench.bench_builds import this_build
from bench.bench_release import site_of
from bench.bench_rows import Row, Table
from bench.bench_site import write_context
from finality.core.jobs.fold import Fold
from finality.core.log.genesis import FOLD_VERSION, Parameters
from finality.core.quorum.replica import Replica
from finality.core.records import COMMAND, KIND, Record
from finality.kafka.load_state import recover
from finality.kafka.setup import create_topics as admin
from finality.kafka.setup.topic_plan import new_genesis
from finality.lab.stack import Stack
from finality.lab.stack.broker import LARGE_JVM
from finality.runtime.run_loop import spare_collector
from finality.runtime.snapshot_keeper import keep_snapshot
from finality.settings import load_context
from finality.site.setup import sites_of
from finality.site.verify import verify_partition
from finality.state_files.temporary import TemporaryStorage
from finality.verify.refolded_state import RefoldedState

_FIRST_VERSION = 4


def fold_before_the_switch(config: str, runs: int) -> None:
    """Create the site and its runs, and keep a snapshot."""
    parameters = Parameters(log_time="ticks", max_finished=runs)
    options = {"partitions": 1, "start_ns": time.time_ns(), "parameters": parameters, "fold_version": _FIRST_VERSION}
    sites = sites_of(load_context(config))
    admin.apply(sites, lambda: new_genesis({"primary": ["r1"]}, "primary", **options), [])
    voter.fill(config, runs, partial(Replica, storage=TemporaryStorage(), earlier=RefoldedState))
    keep_snapshot(site_of(config), 0)


def start_and_switch(config: str, runs: int) -> None:
    """Load the saved state, and fold the command that converts it. Nothing is written."""
    site = site_of(config)
    spare_collector()
    loaded = recover(site.kafka, site.names, site.genesis_value, site.home, [0])[0]
    number = loaded.replica.fold.state.control_number + 1
    order = b'{"epoch":1,"fold":%d,"number":%d,"op":"fold"}' % (FOLD_VERSION, number)
    loaded.replica.feed(Record(0, loaded.input, None, order, ((KIND, COMMAND),)))
    assert isinstance(loaded.replica.fold, Fold)
    assert len(loaded.replica.fold.state.tombstones) == runs


def verify_from_the_beginning(config: str, runs: int) -> None:
    """Recompute every entry."""
    verdict = verify_partition(load_context(config), "primary", 0)
    assert verdict["ok"], verdict
    assert verdict["recomputed"] == verdict["entries"] > runs


def verify_from_a_snapshot(config: str, runs: int) -> None:
    """Delete the input as retention would, so that the verifier loads the snapshot."""
    site = site_of(config)
    client = AdminClient({"bootstrap.servers": site.kafka.servers})
    for deletion in client.delete_records([TopicPartition(site.names.topic("input"), 0, OFFSET_END)]).values():
        deletion.result()
    verdict = verify_partition(load_context(config), "primary", 0)
    assert verdict["ok"], verdict
    assert verdict["chain_only"] > runs
    assert verdict["snapshots"] == 2


STEPS = (fold_before_the_switch, start_and_switch, verify_from_the_beginning, verify_from_a_snapshot)


def measure(step: int, config: str, runs: int) -> tuple[float, float]:
    """Run one step, and return the peak memory in MB and the CPU seconds of this process."""
    STEPS[step](config, runs)
    return voter.peak_mb(), time.process_time()


def verify_memory(runs: int = 1_000_500) -> list[Table]:
    """Start a stack, and take both sites through every step."""
    rows = []
    with (
        tempfile.TemporaryDirectory(prefix="finality-bench-") as folder,
        Stack.start(Path(folder), "bench", with_dr=False, jvm=LARGE_JVM, tied=True) as stack,
    ):
        configs = {count: str(write_context(stack, f"runs{count}")) for count in (runs // 10, runs)}
        for number, step in enumerate(STEPS):
            name = step.__name__.replace("_", " ")
            print(f"verify memory: {name}", flush=True)
            small, large = (this_build().call(measure, number, config, count) for count, config in configs.items())
            note = f"{large[0]:,.0f} against {small[0]:,.0f} MB, in {large[1]:,.0f} CPU s; target ≤ 2"
            rows.append(Row(name, large[0] / small[0], "times", None, note))
    return [Table(f"Peak memory with {runs:,} finished runs, against a tenth of them", rows)]
