"""Every recorded set, whole, through a raw topic, ingest, fold and attested log: each job ends as its table says."""

from __future__ import annotations

from pathlib import Path

import pytest

from support.cases.fault_case import Case
from support.records.truth_tables import SETS, TIMEOUT_S, await_truth, truth_of
from support.waiting import until

pytestmark = pytest.mark.release


def replay(case: Case, source: str, *files: Path) -> None:
    """Send files as the product's own command does."""
    sent = case.finality("replay", "--source", source, *map(str, files))
    until(lambda: sent.code is not None, lambda: f"the end of {sent}", case.watch.read, TIMEOUT_S)
    assert sent.code == 0, sent.output


def test_every_recorded_job_matches_its_truth_table(case: Case) -> None:
    for recorded in SETS:
        replay(case, recorded.source, *recorded.files)
    for recorded in SETS:
        await_truth(case, recorded.source, truth_of(recorded))
