"""Rows that a release wrote which kept no times: the jobs are listed, and it is said how their times come back."""

from __future__ import annotations

from finality.core.results.job_table import read_row
from finality.site.jobs import Coverage, LatestEntries

OLD = b'3,7[12,"SUCCEEDED","SATISFIED","nightly",{},["GAP"]]'
OPEN = b'3[9,"RUNNING","","nightly",{"phase":"UNMET"}]'


def notes(*rows: bytes) -> list[str]:
    """What a listing of these rows says beside them."""
    jobs = {f"a/b/c/d/{number}": (0, row[1]) for number, text in enumerate(rows) if (row := read_row(text))}
    assert len(jobs) == len(rows)
    return LatestEntries(jobs, [Coverage(0, 12, 12)], "", {}).notes


def test_jobs_without_times_get_a_rebuild_hint() -> None:
    [line] = notes(OLD, OLD, OPEN)
    assert "2 jobs" in line
    assert "finality jobs rebuild" in line


def test_open_or_timestamped_job_gets_no_rebuild_hint() -> None:
    assert notes(OPEN) == []
    assert notes(OLD.replace(b'"GAP"]', b'"GAP"],"1773109800000000000"')) == []
