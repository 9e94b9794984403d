"""Builds the graph of the events that led to one run's outcome, and finds its critical path and scheduling drift.

The critical path starts at the last event of the run and goes backwards, each time to the predecessor that came last.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import pairwise
from statistics import median
from typing import Any, NamedTuple

import msgspec
from msgspec.structs import replace

from finality.core.contracts.format_durations import rounded_duration
from finality.core.event import ENDED
from finality.features.causes.documents import DriftClass, Explanation, GraphNode, SchedulingGap, Stretch, iso_time
from finality.features.causes.run_timestamps import MOVED, THRESHOLD, ns_of, times_of, verdict_on
from finality.index.job_query import OPEN, Cursor, JobQuery
from finality.index.read_index import IndexReader, Row
from finality.index.run_merging import decode_run
from finality.index.runs import StoredRun
from finality.index.unproven_advice import what_to_send

_SAYS = ("delta", "outcome", "amendment")
_USUAL = 30  # runs
_LEAST_USUAL = 3  # runs
_MAX_CHILDREN = 500
_SHOWN = 20
_QUEUES = ("queue", "task_queue", "partition", "class")  # labels; the first that a run has names its queue
_MANY = 5  # other runs that wait at the same time
_LOOKED_AT = 1_000
_NO_CREATION = "the source reports no creation time before the start"
_NO_END = "The run's end is not recorded yet, so its critical path is unknown."
_MAX_ATTEMPTS = 20  # the latest ones
_TEXTS = {"scheduled": "Scheduled", "created": "Created", "eligible": "Eligible to start", "bound": "Bound to a node"}
_NAMES = {  # by the moment that ends the stretch
    "scheduled": "waiting for the scheduled time",
    "created": "waiting for its scheduler",
    "eligible": "waiting to become eligible",
    "bound": "waiting for a node",
    "started": "waiting to start",
    "ended": "running",
}


class Moment(NamedTuple):
    """A point in a run's timeline. `kind` is that of a graph node, and `time` is in ns."""

    kind: Any
    text: str
    time: int


def life_of(run: StoredRun, earlier: Sequence[StoredRun] = ()) -> list[Moment]:
    """Return a run's timeline: its known events, such as creation, starts and end, in order of time.

    `earlier` holds the run's previous deltas and outcomes, which show its earlier attempts.
    """
    times = times_of(run)
    attempts = {start: one for one in (*earlier, run) if (start := ns_of(one.start)) is not None}
    for listed in run.attempt_history:
        if (start := ns_of(listed.start)) is not None:
            known = attempts.get(start) or StoredRun(start=listed.start)
            attempts[start] = replace(known, attempts=listed.number, phase=listed.phase, end=listed.end)
    starts = sorted(attempts)[-_MAX_ATTEMPTS:]
    found = [Moment(kind, text, times[kind]) for kind, text in _TEXTS.items() if kind in times]
    if "eligible" in times and times["eligible"] == times.get("created"):
        found = [moment for moment in found if moment.kind != "eligible"]
    for start in starts:
        one = attempts[start]
        name = f"Attempt {one.attempts or 1}" if len(starts) > 1 or (one.attempts or 0) > 1 else ""
        node = f" on {one.labels['node']}" if "node" in one.labels else ""
        found.append(Moment("started", (f"{name} started" if name else "Started") + node, start))
        is_own_end = one.end == run.end if run.attempt_history else start == starts[-1]
        if not is_own_end and (end := ns_of(one.end)) is not None and end >= start:
            found.append(Moment("ended", f"{name} ended {_ending(one)}", end))
    if "ended" in times:
        found.append(Moment("ended", f"Ended {_ending(run)}", times["ended"]))
    return sorted(found, key=lambda moment: moment.time)


def _ending(run: StoredRun) -> str:
    return f"{run.phase} ({run.reason})" if run.reason else run.phase


def stretch_name(before: Moment, after: Moment) -> str:
    """Describe what a run did between two consecutive timeline events, such as "waiting for a node"."""
    if before.kind == "started" and after.kind != "ended":
        return "running and waiting for the retry"
    if before.kind == "ended":
        return "waiting for the retry"
    if after.kind == "ended" and before.kind != "started":
        return "open, without a reported start"
    return "starting on the node" if before.kind == "bound" and after.kind == "started" else _NAMES[after.kind]


def moves_of(entries: Sequence[StoredRun]) -> list[tuple[int, str]]:
    """Return the time and a description of each eviction or node change in a run's entries, given oldest first."""
    found: dict[str, int] = {}
    node = ""
    for one in entries:
        if one.reason in MOVED and (end := ns_of(one.end)) is not None:
            found.setdefault(f"attempt {one.attempts or 1} ended with the reason {one.reason}", end)
        now = one.labels.get("node", node)
        if node and now != node and (start := ns_of(one.start)) is not None:
            found.setdefault(f"its node changed from {node} to {now}", start)
        node = now
    return [(time, text) for text, time in found.items()]


class _Extra(msgspec.Struct):
    """The fields of a certified entry that the job index does not decode."""

    kind: str
    action: str = ""
    time: str = ""


class _Graph:
    """An acyclic graph of the events in a run's timeline, in which no edge leads back in time."""

    def __init__(self) -> None:
        self.nodes: list[GraphNode] = []
        self.times: list[int] = []
        self.edges: list[Stretch] = []

    def node(self, moment: Moment, job: str) -> int:
        self.nodes.append(
            GraphNode(id=len(self.nodes), kind=moment.kind, text=moment.text, time=iso_time(moment.time), job=job)
        )
        self.times.append(moment.time)
        return len(self.nodes) - 1

    def edge(self, source: int, target: int, text: str, job: str, usual: float | None = None) -> None:
        seconds = (self.times[target] - self.times[source]) / 1e9
        self.edges.append(Stretch(source=source, target=target, text=text, job=job, seconds=seconds, usual_s=usual))

    def mark_path(self, last: int) -> None:
        while not self.nodes[last].critical:
            self.nodes[last].critical = True
            if into := [edge for edge in self.edges if edge.target == last]:
                edge = max(into, key=lambda edge: (self.times[edge.source], edge.source))
                edge.critical, last = True, edge.source


def explain(jobs: IndexReader, row: Row, history: Sequence[bytes], threshold: int = THRESHOLD) -> Explanation:
    """Explain a run's outcome as a graph of events with its critical path.

    `history` holds the run's certified entries, oldest first. Only runs of the same tenant are read.
    """
    run = row.run
    graph = _Graph()
    extras = [msgspec.json.decode(entry, type=_Extra) for entry in history]
    earlier = [decode_run(entry) for entry, extra in zip(history, extras, strict=True) if extra.kind in _SAYS]
    life = life_of(run, earlier)
    usual, usual_runs = _usual(jobs, run)
    for moment in life:
        graph.node(moment, run.job)
    for place, (before, after) in enumerate(pairwise(life)):
        graph.edge(place, place + 1, stretch_name(before, after), run.job, usual.get((before.kind, after.kind)))
    found, more = jobs.page(JobQuery(tenant=run.tenant, parent=run.job, order="time"), _MAX_CHILDREN)
    children = [one.run for one in found if one.run.job != run.job]
    shown = _add_children(graph, jobs, run, life, children)
    upstream = _add_upstream(graph, jobs, run, life)
    for extra in [extra for extra in extras if extra.kind == "command"][-_SHOWN:]:
        _add_action(graph, run, life, extra)
    if life:
        graph.mark_path(len(life) - 1)
    moves = moves_of([*earlier, run]) + [
        (one.ended, f"{one.display_name} ended with the reason {one.reason}")
        for one in children
        if one.reason in MOVED and one.ended is not None
    ]
    unknown = list(_unknown(run, life, usual_runs))
    if shown < len(children) or more:
        unknown.append(f"The graph shows {shown} of {'more than ' * bool(more)}{len(children)} children.")
    return Explanation(
        key=run.job,
        outcome=run.outcome,
        summary=_NO_END if _lacks_end(run, life) else _summary(graph),
        nodes=sorted(graph.nodes, key=lambda node: (graph.times[node.id], node.id)),
        stretches=sorted(graph.edges, key=lambda edge: (graph.times[edge.source], edge.source, edge.target)),
        scheduling=_gaps_of(jobs, run, life, sorted(moves), upstream, threshold),
        threshold_s=threshold / 1e9,
        usual_runs=usual_runs,
        unknown=unknown,
    )


def _usual(jobs: IndexReader, run: StoredRun) -> tuple[dict[tuple[str, str], float], int]:
    """Return the median duration of each timeline step in the run's series, and the number of runs used.

    Only the latest runs that met their contract at the first attempt count.
    """
    if not run.group:
        return {}, 0
    query = JobQuery(tenant=run.tenant, series=run.group, outcome="SATISFIED", order="time")
    runs = [one for row in jobs.page(query, _USUAL + 1)[0] if (one := row.run).job != run.job]
    runs = [one for one in runs if (one.attempts or 0) <= 1][:_USUAL]
    lengths: dict[tuple[str, str], list[float]] = defaultdict(list)
    for one in runs:
        for before, after in pairwise(life_of(one)):
            lengths[before.kind, after.kind].append((after.time - before.time) / 1e9)
    return {kinds: median(found) for kinds, found in lengths.items() if len(found) >= _LEAST_USUAL}, len(runs)


def _add_children(
    graph: _Graph, jobs: IndexReader, run: StoredRun, life: list[Moment], children: list[StoredRun]
) -> int:
    """Add a run's child runs to the graph: the chain that ended last, and the longest of the rest. Return how many.

    Sources do not report dependencies between children. A child is assumed to follow the one that ended last before it.
    """
    spans = [
        (times["started"], times["ended"], one)
        for one in children
        if {"started", "ended"} <= (times := times_of(one)).keys() and times["started"] <= times["ended"]
    ]
    spans.sort(key=lambda span: (span[1], span[0], span[2].job))
    ends = [place for place, moment in enumerate(life) if moment.kind == "ended"]
    chain: list[int] = []
    limit = life[-1].time if ends else 2**63
    for place in reversed(range(len(spans))):
        if spans[place][1] <= limit and len(chain) < _SHOWN:
            chain.append(place)
            limit = spans[place][0]
    others = sorted(set(range(len(spans))) - set(chain), key=lambda place: spans[place][0] - spans[place][1])
    previous = None
    for place in sorted([*chain, *others][:_SHOWN]):
        start, end, one = spans[place]
        first = graph.node(Moment("child", f"{one.display_name} started", start), one.job)
        last = graph.node(Moment("child", f"{one.display_name} ended {one.phase}", end), one.job)
        graph.edge(first, last, f"child {one.display_name}", one.job, _usual(jobs, one)[0].get(("started", "ended")))
        own = [node for node, moment in enumerate(life) if moment.time <= start and moment.kind != "ended"]
        source = previous if place in chain and previous is not None else max(own, default=None)
        if source is not None:
            graph.edge(source, first, f"waiting for child {one.display_name} to start", run.job)
        previous = last if place in chain else previous
    if previous is not None and ends and graph.times[previous] <= life[ends[-1]].time:
        graph.edge(previous, ends[-1], "finishing after the last child", run.job)
    return min(len(spans), _SHOWN)


def _add_upstream(graph: _Graph, jobs: IndexReader, run: StoredRun, life: list[Moment]) -> list[int]:
    """Add the upstream runs of the contract's `after` terms to the graph, and return the times at which they ended."""
    findings = run.evidence.items if run.evidence else {}
    keys = [found.job for item, found in findings.items() if item.startswith("after.")]
    ends = []
    for key in keys[:_SHOWN]:
        row = jobs.job(key) if key.partition("/")[0] == run.tenant else None
        if row is None:
            continue
        one = row.run
        times = times_of(one)
        name = one.group or one.display_name
        first = None
        if "started" in times:
            first = graph.node(Moment("upstream", f"{name} started", times["started"]), one.job)
        if "ended" not in times:
            continue
        ends.append(times["ended"])
        last = graph.node(Moment("upstream", f"{name} ended {one.phase}", times["ended"]), one.job)
        if first is not None and times["started"] <= times["ended"]:
            graph.edge(first, last, f"upstream run {name}", one.job, _usual(jobs, one)[0].get(("started", "ended")))
        for node, moment in enumerate(life):
            if moment.time >= times["ended"] and moment.kind in ("created", "eligible", "bound", "started"):
                graph.edge(last, node, f"waiting after upstream run {name}", run.job)
                break
    return ends


def _add_action(graph: _Graph, run: StoredRun, life: list[Moment], extra: _Extra) -> None:
    """Add an action request to the graph, at the log time at which Finality made it."""
    time = ns_of(extra.time)
    if time is None:
        return
    node = graph.node(Moment("action", f"Action {extra.action} requested", time), run.job)
    before = [place for place, moment in enumerate(life) if moment.time <= time]
    if before:
        graph.edge(before[-1], node, f"until action {extra.action} was requested", run.job)
    if len(before) < len(life) and life[len(before)].kind == "started":
        graph.edge(node, len(before), f"waiting for action {extra.action}", run.job)


def _lacks_end(run: StoredRun, life: Sequence[Moment]) -> bool:
    """Whether the run has ended, but its entry gets that time only with the outcome."""
    return not run.outcome and run.phase in ENDED and bool(life) and life[-1].kind != "ended"


def _summary(graph: _Graph) -> str:
    path = [edge for edge in graph.edges if edge.critical]
    if not path:
        return "The records have too few times to show where the time went."
    total = sum(edge.seconds for edge in path)
    longest = max(path, key=lambda edge: edge.seconds)
    text = f'The critical path took {_rounded(total)}, of which {_rounded(longest.seconds)} went to "{longest.text}".'
    excess, place = max(
        (edge.seconds - edge.usual_s if edge.usual_s is not None else 0, n) for n, edge in enumerate(path)
    )
    if excess > max(total / 10, 0.001):
        text += f' The stretch "{path[place].text}" took {_rounded(excess)} longer than usual.'
    return text


def _unknown(run: StoredRun, life: list[Moment], usual_runs: int) -> Iterator[str]:
    kinds = [moment.kind for moment in life]
    names = {"created": "creation", "bound": "binding to a node", "started": "start", "ended": "end"}
    if missing := [name for kind, name in names.items() if kind not in kinds]:
        yield f"The source has not reported the time of: {', '.join(missing)}."
    if advice := what_to_send(run.job, run.outcome, run.delta, run.actual):
        yield f"The run is UNPROVEN: {advice}."
    if (run.attempts or 0) > max(kinds.count("started"), 1):
        yield f"The graph shows the start of {kinds.count('started')} of {run.attempts} attempts."
    if usual_runs < _LEAST_USUAL:
        yield f"Usual times are unknown: fewer than {_LEAST_USUAL} other runs of its series met their contract."


def _rounded(seconds: float) -> str:
    return rounded_duration(round(seconds * 1e9))


def _gaps_of(
    jobs: IndexReader,
    run: StoredRun,
    life: Sequence[Moment],
    moves: Sequence[tuple[int, str]],
    upstream: Sequence[int],
    threshold: int,
) -> list[SchedulingGap]:
    """Measure a run's waits after each scheduling decision, and classify those that are scheduling drift.

    `moves` comes from `moves_of`, and `upstream` holds the end times of the upstream runs. Waiting for the scheduled
    time, for an upstream run or for eligibility is intended, and is not drift.
    """
    found = []
    for before, after in pairwise(life):
        if before.kind == "started" and after.kind != "ended":
            texts = [
                "the end of the previous attempt is not recorded",
                *(text for time, text in moves if before.time < time <= after.time),
            ]
            found.append(_unknown_gap("waiting for the retry", "; ".join(texts)))
        if before.kind == "started" or after.kind not in ("created", "bound", "started"):
            continue
        since = max([before.time, *(end for end in upstream if end <= after.time)])
        gap = SchedulingGap(
            text=stretch_name(before, after),
            seconds=(after.time - since) / 1e9,
            verdict=verdict_on(since, after.time, threshold, before.kind == "scheduled" and since == before.time),
        )
        if gap.verdict == "drift":
            gap.kind, gap.evidence = _classified(jobs, run, since, after.time, moves)
        elif before.kind == "created" and before.time == after.time:
            gap.verdict = "unknown"
            gap.evidence = _NO_CREATION
        elif gap.verdict == "unknown":
            gap.evidence = "the source reports whole seconds, which is too coarse for this gap"
        found.append(gap)
    if not any(moment.kind in ("bound", "started") for moment in life):
        return [*found, _unknown_gap("waiting to start", "no start is reported")]
    return found or [_unknown_gap("waiting to start", _NO_CREATION)]


def _unknown_gap(text: str, evidence: str) -> SchedulingGap:
    return SchedulingGap(text=text, seconds=None, verdict="unknown", evidence=evidence)


def _classified(
    jobs: IndexReader, run: StoredRun, since: int, until: int, moves: Sequence[tuple[int, str]]
) -> tuple[DriftClass, str]:
    if earlier := [text for time, text in moves if time <= until]:
        return "rebalancing", "; ".join(earlier[-2:])
    name = next((name for name in _QUEUES if name in run.labels), "")
    if not name:
        return "unclassified", "no eviction or node change came first, and the run has no queue label"
    queue = f"{name}={run.labels[name]}"
    waiting = _waiting(jobs, run, queue, since, until)
    if waiting >= _MANY:
        return "queue blocking", f"at least {waiting:,} other runs were waiting in {queue} at the same time"
    return "unclassified", f"no eviction or node change came first, and few other runs were waiting in {queue}"


def _waiting(jobs: IndexReader, run: StoredRun, queue: str, since: int, until: int) -> int:
    """Count the tenant's other runs that were waiting in the same queue halfway between `since` and `until`.

    The index orders runs by their start, so this checks those that started soon after, and the open ones.
    """
    middle = (since + until) // 2
    query = JobQuery(tenant=run.job.partition("/")[0], labels=(queue,), order="time")
    pages = [
        *(jobs.page(query, _LOOKED_AT, Cursor(min(end, 2**63 - 1), 0)) for end in (until + 1, 2 * until - since)),
        jobs.page(query._replace(outcome=OPEN), _LOOKED_AT),
    ]
    others = {row.id: row.run for rows, _ in pages for row in rows}
    return sum(one.job != run.job and _is_waiting(one, middle) for one in others.values())


def _is_waiting(run: StoredRun, moment: int) -> bool:
    times = times_of(run)
    left = times.get("started", times.get("ended"))
    if (run.attempts or 0) > 1 or (left is None and (run.outcome or run.phase != "PENDING")):
        return False
    return times.get("eligible", times.get("created", moment + 1)) <= moment and (left is None or left > moment)
