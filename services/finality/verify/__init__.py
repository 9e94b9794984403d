"""Checks the invariants that must hold after any fault. Each check is a pure function that returns the violations
(`CheckFailure`) in a set of records.

| finding | an item is |
| --- | --- |
| LOST | expected but missing |
| TWICE | present more often than expected |
| SWAPPED | present, but out of order |
| FLIPPED | at the right position, with different content |
| TORN | at the right position, but truncated |
| BEHIND | part of a missing suffix, which may still arrive |
| FOREIGN | present but not expected |

An empty list of findings means success. The expected values never come from the code under test. The certified log is
compared with the result of an independent implementation (`refold/`) on the same input log, the input with the source
records that were sent, and outcomes with the known truth of the data.

Both `finality verify` and the fault tests use these checks. Fetching and waiting for records is up to the caller.
"""

from finality.verify.check_input import check_sent
from finality.verify.check_log import LogReport, check_log
from finality.verify.check_outcomes import check_outcomes, said_of_jobs
from finality.verify.compare_logs import FarLog, compare_logs
from finality.verify.findings import CheckFailure, compare_sequences

__all__ = [
    "CheckFailure",
    "FarLog",
    "LogReport",
    "check_log",
    "check_outcomes",
    "check_sent",
    "compare_logs",
    "compare_sequences",
    "said_of_jobs",
]
