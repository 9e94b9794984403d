"""Reads `MaxRSS`, and gives each job the largest value of its steps.

`sacct` fills this column only for steps, which it prints directly after their job. Contracts usually select the job.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from decimal import Decimal

from finality.core.errors import Rejected
from finality.formats.text_files import decode_record
from finality.sources.base import Headers, Reading
from finality.sources.slurm.rows import cells_of, titles_of

_HEADER = "fn-slurm-peak-rss"
_SIZE = re.compile(r"(\d{1,18}(?:\.\d{1,4})?)([KMGTP]?)", re.ASCII)
_POWERS = {"": 0, "K": 1, "M": 2, "G": 3, "T": 4, "P": 5}
_MAX_STEPS = 100_000  # Slurm allows 40,000 by default.


def bytes_of(text: str) -> str:
    """Convert a size such as `6120K` to bytes. Return "" for any other text."""
    match = _SIZE.fullmatch(text) if text else None
    return str(int(Decimal(match[1]) * 1024 ** _POWERS[match[2]])) if match else ""


def with_peaks(rows: Iterable[Reading]) -> Iterator[Reading]:
    """Add the largest `MaxRSS` of its steps to each row of a job. A job with too many steps gets none."""
    held: list[Reading] = []
    job = ""
    peak = -1
    for row in rows:
        cells = _cells(row)
        number, _, step = (cells.get("JobID") or cells.get("JobIDRaw", "")).partition(".")
        if not step or number != job or len(held) > _MAX_STEPS:
            yield from _with_peak(held, -1 if step and number == job else peak)
            held = []
            job = "" if step else number
            peak = -1
        if job:
            held.append(row)
            peak = max(peak, int(bytes_of(cells.get("MaxRSS", "")) or -1))
        else:
            yield row
    yield from _with_peak(held, peak)


def peak_in(headers: Headers) -> str:
    """Return the number of bytes that `with_peaks` has added to a row, or ""."""
    return next(((value or b"")[:64].decode("ascii", "replace") for name, value in headers if name == _HEADER), "")


def _cells(row: Reading) -> dict[str, str]:
    """Return the cells of a row in a table with `MaxRSS`. The source reports an invalid row when it maps it."""
    try:
        titles = titles_of(row.headers)
        return cells_of(decode_record(row.value), titles) if "MaxRSS" in titles.names and not row.fault else {}
    except Rejected:
        return {}


def _with_peak(rows: list[Reading], peak: int) -> list[Reading]:
    if peak < 0:
        return rows
    return [rows[0]._replace(headers=(*rows[0].headers, (_HEADER, str(peak).encode()))), *rows[1:]]
