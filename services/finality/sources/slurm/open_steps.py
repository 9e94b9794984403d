"""Marks the steps that accounting still shows as open although their job has ended.

`sacct` prints a job's steps directly after the job. No step can run once the job has lost its allocation.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from finality.core.errors import Rejected
from finality.formats.text_files import decode_record
from finality.sources.base import Headers, Reading
from finality.sources.slurm.rows import cells_of, titles_of

_HEADER = "fn-slurm-job-end"
_NO_END = ("", "Unknown", "None")


def with_job_ends(rows: Iterable[Reading]) -> Iterator[Reading]:
    """Add the end of its job, as printed, to each row of a step that has no end."""
    job = ""
    job_end = ""
    for row in rows:
        try:
            cells = {} if row.fault else cells_of(decode_record(row.value), titles_of(row.headers))
        except Rejected:
            cells = {}  # The source reports the row when it maps it.
        number, _, step = (cells.get("JobID") or cells.get("JobIDRaw", "")).partition(".")
        end = cells.get("End", "").strip()
        if not step:
            job = number
            job_end = end
        is_left_open = step and number == job and end in _NO_END and job_end not in _NO_END
        yield row._replace(headers=(*row.headers, (_HEADER, job_end.encode()))) if is_left_open else row


def job_end_in(headers: Headers) -> str:
    """Return the end that `with_job_ends` has added to a row, or ""."""
    return next(((value or b"")[:64].decode("ascii", "replace") for name, value in headers if name == _HEADER), "")
