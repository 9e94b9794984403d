"""What whoever watches jobs says of one that is not as its contract wants it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from finality.features.series.profile import NO_PROFILE, Profile

__all__ = ["CAUSES", "ENDINGS", "NOTICES", "PROBE_SAYS", "Problem"]

ENDINGS = ("VIOLATED", "EXPIRED", "UNPROVEN")  # outcomes: over when later jobs of the contract end well
CAUSES = (*ENDINGS, "DRIFT", "PROBE", "AT_RISK", "BUDGET")  # the others are over when they are mended
NOTICES = ("SYSTEM", "APPROVAL", "NOT_JUDGED")  # The text of such a problem is its title.
PROBE_SAYS = "its probe says: "  # The text of a PROBE problem starts with this.


class Problem(NamedTuple):
    """What is wrong with one job.

    cause: of `CAUSES`; DRIFT: a due delta that nobody mends, PROBE: a contract's liveness probe fails, AT_RISK: it is
    likely to miss its deadline, BUDGET: it is the latest miss of a contract that burns its error budget. job: its key.
    owed, got: only the items that it lacks. since: ns UTC, the same however often it is told. attempts: None = unknown.
    proof: where in the log it stands. text: a further line, such as what a probe answered.
    name, series, message, url: how the job's source describes it. by_series: the alert is that of its series, not of
    its contract. receivers: those of the contract's route, () = all. remind_ms: the time between two reminders.
    is_repeat: the job's outcome is not new; only its evidence has grown. member: the key of its member of
    the series. what: what happened to the run, such as "failed". slot: of a NOT_JUDGED notice, in ms UTC.
    """

    cause: str
    tenant: str
    contract: str
    job: str
    owed: Mapping[str, str]
    got: Mapping[str, str]
    since: int
    attempts: int | None = None
    proof: str = ""
    text: str = ""
    name: str = ""
    series: str = ""
    message: str = ""
    url: str = ""
    by_series: bool = False
    receivers: tuple[str, ...] = ()
    remind_ms: int = 0
    is_repeat: bool = False
    member: str = ""
    what: str = ""
    profile: Profile = NO_PROFILE
    slot: int = 0
    state: str = ""  # the run's state, as the dashboard has it
    miss: str = ""  # the value that missed, in words
    host: str = ""
    instance: str = ""  # its instance and `splitBy` labels
