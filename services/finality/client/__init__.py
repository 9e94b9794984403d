"""The Python client of the HTTP API: `Finality("https://…", token=…)`.

It needs only the standard library and msgspec, so a scheduler can import it alongside its own packages. `airflow`
provides a sensor on top of it, and `job` reports a block of code as a run.
"""

from finality.api.documents import (
    Alert,
    Attempt,
    BrokenContract,
    ContractState,
    HistoryEntry,
    Job,
    Proof,
    Series,
    SiteRow,
    Summary,
    Verdict,
)
from finality.client.errors import LostPlace, NotEnded, Refused, Unavailable
from finality.client.finality import Finality
from finality.client.job_change_stream import Changes
from finality.client.script_job import job
from finality.features.causes.documents import CauseReport, Explanation

__all__ = [
    "Alert",
    "Attempt",
    "BrokenContract",
    "CauseReport",
    "Changes",
    "ContractState",
    "Explanation",
    "Finality",
    "HistoryEntry",
    "Job",
    "LostPlace",
    "NotEnded",
    "Proof",
    "Refused",
    "Series",
    "SiteRow",
    "Summary",
    "Unavailable",
    "Verdict",
    "job",
]
