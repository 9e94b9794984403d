"""The pipeline beside a warm Kafka Streams, on the workloads of `workloads.py`. See `bench_line.py` for the method."""

from __future__ import annotations

import json
import tempfile
from collections import Counter
from contextlib import ExitStack, closing
from pathlib import Path

import yaml

from bench.bench_line import check_log, fold_line, outcomes_in
from bench.bench_ratios import ratio_of
from bench.bench_rounds import LINE, RECONCILER, SAME, WHOLE, Rounds
from bench.bench_rows import Table
from bench.bench_site import PARTITIONS, Spent, drive, new_site
from bench.peer.bench_streams import StreamsPeer, compile_peers
from bench.workloads import WORKLOADS, Workload, write_workload
from finality.features.contracts.apply import apply_contract
from finality.kafka.client.read_to_end import read_to_end
from finality.lab.stack import Stack
from finality.lab.stack.broker import LARGE_JVM
from finality.runtime.build import reconciler_of
from finality.site.open_site import OpenSite
from finality.site.replay import send_files

_ROUNDS = 5
_MOST_WARM_ROUNDS = 20
_COMPILING_SHARE = 0.05  # A JVM is warm once its compiler takes less of a round.


def apply_contracts(site: OpenSite, contracts: list[Path]) -> None:
    """A reconciler copies the contracts into the input log, where they have to precede the events."""
    for contract in contracts:
        apply_contract(site, contract)
    with closing(reconciler_of(site, "r1", "0/1")) as loop:
        replicas = [seat.replica for seat in loop.seats.values()]
        drive(loop.step, lambda: all(one.tip.index >= len(contracts) for one in replicas), "applying the contracts")


def _round(stack: Stack, namespace: str, workload: Workload, rounds: Rounds) -> OpenSite:
    site, _ = new_site(stack, namespace, log_time="ticks")
    apply_contracts(site, workload.contracts)
    *_, sent = send_files(site, workload.source, [workload.events])
    assert sent == rounds.events
    fold_line(site, rounds, len(workload.contracts))
    return site


def _warm_round(peer: StreamsPeer, topic: str, steps: int, *more: str) -> tuple[Spent, str]:
    """Repeat a round until the JVM has finished compiling. Return the last one, and the topic that it wrote."""
    for _ in range(_MOST_WARM_ROUNDS):
        written = peer.begin(topic, steps, *more)
        spent, _, compiling_s = peer.end()
        if compiling_s < _COMPILING_SHARE * spent.cpu_s:
            return spent, written
    raise AssertionError(f"{peer.name} still compiles for {compiling_s:.1f} of {spent.cpu_s:.1f} s")


def _headers_in(site: OpenSite, topic: str) -> Counter[tuple[str, ...]]:
    """Count the records about jobs by the names of their headers."""
    partitions = (read_to_end(site.kafka, topic, one, isolation="read_committed") for one in range(PARTITIONS))
    return Counter(tuple(name for name, _ in row.headers) for records in partitions for row in records if row.key)


def _measure(stack: Stack, name: str, workload: Workload, peers: dict[str, StreamsPeer]) -> Table:
    from bench.bench_floors import add_floors  # The last release also imports this module, but not that one.

    rounds = Rounds(workload.events.read_bytes().count(b"\n"))
    steps = rounds.events + workload.outcomes.total()  # a settle window concludes each job
    contracts = workload.events.with_name("contracts.json")
    contracts.write_text(json.dumps([yaml.safe_load(path.read_text()) for path in workload.contracts]))
    written = {}
    for number in range(_ROUNDS):
        print(f"{name}: round {number + 1} of {_ROUNDS}", flush=True)
        site = _round(stack, f"{name}{number}", workload, rounds)
        add_floors(site, workload.source, rounds)
        inputs = {SAME: site.names.topic("input"), WHOLE: site.names.raw(workload.source)}
        for title, peer in peers.items():
            spent, written[title] = _warm_round(peer, inputs[title], steps, workload.source, str(contracts))
            rounds.add(title, spent)
    check_log(site, workload.outcomes)
    heading = f"The {name} workload, {rounds.events:,} events"
    if not peers:
        return Table(heading, rounds.rows())
    for title, topic in written.items():
        assert outcomes_in(site.kafka, topic) == workload.outcomes, f"the outcomes of {title} are wrong"
    for kind, topic in (("outcomes", written[WHOLE]), ("deltas", f"{written[WHOLE]}-deltas")):
        assert _headers_in(site, topic) == _headers_in(site, site.names.topic(kind)), f"the {kind} of {WHOLE} differ"
    ratios = (
        ratio_of(f"{name}_reconciler_to_warm_same_work", rounds.costs(RECONCILER), rounds.costs(SAME)),
        ratio_of(f"{name}_line_to_warm_same_work", rounds.costs(*LINE), rounds.costs(SAME)),
        ratio_of(f"{name}_line_to_warm_whole_pipeline", rounds.costs(*LINE), rounds.costs(WHOLE)),
    )
    return Table(heading, rounds.rows(), ratios)


def realistic() -> list[Table]:
    """Starts a stack of its own and leaves nothing behind."""
    with ExitStack() as opened:
        folder = Path(opened.enter_context(tempfile.TemporaryDirectory(prefix="finality-bench-")))
        stack = opened.enter_context(Stack.start(folder, "bench", with_dr=False, jvm=LARGE_JVM, tied=True))
        kafka = new_site(stack, "peer")[0].kafka
        classes = compile_peers(folder)
        programs = {SAME: "SameWork", WHOLE: "WholePipeline"} if classes else {}
        peers = {
            title: opened.enter_context(closing(StreamsPeer(program, classes, kafka)))
            for title, program in programs.items()
        }
        return [_measure(stack, name, write_workload(name, folder), peers) for name in WORKLOADS]
