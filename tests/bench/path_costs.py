"""What `bench_paths.py` times under each build, including the release.

Each function reads its records from a file. It returns CPU microseconds, and a result that all builds must agree on.
"""

from __future__ import annotations

import gc
import inspect
import pickle
import time
from collections import Counter
from functools import partial
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.log.genesis import FOLD_VERSION
from finality.core.records import Record
from finality.sources.event_rules import RuleSettings, with_rules
from finality.sources.registry import build, pick
from finality.verify.history import LogRange, Stored, verify_history
from finality.workers.ingest import IngestOptions
from finality.workers.ingest.delays import Delays
from finality.workers.ingest.map_batch import BatchMapper, Session

_PLACE = SourcePartition("openlineage", "AAAAAAAAAAAAAAAAAAAAAA", 0)
_PARTITIONS = 8


def ingest_cost(path: str) -> tuple[float, object]:
    """For each record, from a polled batch to the packs for the producer, under the build's newest fold version."""
    rows = pickle.loads(Path(path).read_bytes())
    records = [RawRecord(_PLACE, Record(0, at, None, value, (), stored)) for at, (value, stored) in enumerate(rows)]
    sources = build()
    options = IngestOptions()
    is_1_3 = "has_version_4" in inspect.signature(BatchMapper).parameters  # It asks what the fold version allows.
    version = (FOLD_VERSION,) if is_1_3 else ()
    ruled = {name: with_rules(source, RuleSettings(), *version) for name, source in sources.items()}
    counts: Counter[str] = Counter()
    mapper = BatchMapper(
        _PARTITIONS,
        lambda topic, value, headers: ruled[pick(sources, topic, value, headers).name],
        {},
        options.part,
        counts,
        delays=Delays(lambda: 0, *[lambda: True] * is_1_3),
        **({"has_version_4": lambda: True} if is_1_3 else {}),
    )
    sessions = {_PLACE: Session(0)}
    gc.collect()
    gc.freeze()
    begin = time.process_time()
    for at in range(0, len(records), options.batch):
        assert list(mapper.map(records[at : at + options.batch], sessions, *[True] * is_1_3))
    cost = (time.process_time() - begin) * 1e6 / len(records)
    return cost, [counts[name] for name in ("records", "events", "rejected")]


def verify_cost(path: str) -> tuple[float, object]:
    """For each event, to check a partition's blocks and recompute its entries as `finality verify` does on one core."""
    genesis, home, inputs, log, events = pickle.loads(Path(path).read_bytes())
    stored = Stored([LogRange(0, lambda offset: log[offset:])], [LogRange(0, lambda offset: inputs[offset:])])
    check = partial(verify_history, genesis, home=home, stored=stored)
    parallel = find_spec("finality.verify.parallel_checks") and import_module("finality.verify.parallel_checks")
    gc.collect()
    gc.freeze()
    begin = time.process_time()
    verdict = parallel.check_all(check, [0], cores=1)[0] if parallel else check(0)
    cost = (time.process_time() - begin) * 1e6 / events
    assert verdict["ok"], verdict
    assert verdict["recomputed"] == verdict["entries"] > 0, verdict
    return cost, [verdict["entries"], verdict["chain"]]
