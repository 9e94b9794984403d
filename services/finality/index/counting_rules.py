"""Lets a temporary index count runs as an earlier release did, to verify the reports that it has saved.

Releases up to 1.3 counted a slot as missed while its punctual run, which was reported late, had no result. They
joined all linked jobs into one run, and counted it at the time of the job that stood for it. A replaced job
counted too once its key had been used again. A run that never ended counted when Finality learned of that.

Releases up to 1.2 also counted each ID of a run alone. They counted a failed rerun as a further miss if its job did not
list it and had no gap in its reports. They left a job's first missed slots under the job's name.
"""

from __future__ import annotations

from finality.index.database import Database
from finality.index.past_entries import set_fact

EARLIER_RELEASES = ("1.3", "1.2")
_FACT = "rules of release"


def use_rules_of_release(base: Database, release: str) -> None:
    """Choose the rules of one of `EARLIER_RELEASES` for an index that is still empty."""
    with base.writing():
        set_fact(base, _FACT, release)


def counts_as_release(base: Database) -> str:
    """Return the earlier release whose rules the index has, or "" for today's rules."""
    found = base.execute("select text from facts where name = ?", (_FACT,)).fetchone()
    return str(found[0]) if found else ""


def counts_as_release_1_2(base: Database) -> bool:
    """Whether the index has the rules of the releases up to 1.2."""
    return counts_as_release(base) == "1.2"
