"""The declarations of the operations on jobs."""

from typing import TYPE_CHECKING, Annotated, Any, Literal, NotRequired, TypedDict

import msgspec

from finality.api.declarations.actions import ActionRequest
from finality.api.declarations.operation import Wait, operation
from finality.core.errors import UsageError
from finality.core.job_key import is_job_key

if TYPE_CHECKING:
    from finality.core.results.job_filter import JobFilter

Count = Annotated[int, msgspec.Meta(ge=0, le=2**62)]
JobOrder = Literal["key", "newest"]


class LastEntry(msgspec.Struct):
    """The last entry of a partition that the caller has seen."""

    epoch: Count
    index: Count


Position = Annotated[list[LastEntry], msgspec.Meta(max_length=1_000)]  # It has one item for each partition.


class JobSelection(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The filters of `finality jobs list`. `since` is in ns UTC."""

    pattern: str = ""
    tenant: str = ""
    source: str = ""
    outcome: str = ""
    since: int = 0
    name: str = ""

    def compiled(self) -> JobFilter:
        """Return the selection as a `JobFilter`. Raises `UsageError` for a filter that no job can match."""
        from finality.core.results.job_filter import JobFilter  # It loads the state machine, which no client needs.

        return JobFilter(*msgspec.structs.astuple(self))


class ListedAttempt(TypedDict):
    """An attempt as the certified entry lists it. Times are in ns UTC. Lists of jobs omit `unmet` and `message`."""

    number: int
    phase: str
    start: NotRequired[str]
    end: NotRequired[str]
    result: NotRequired[str]
    decides: NotRequired[bool]
    missed: NotRequired[str]
    unmet: NotRequired[dict[str, str]]
    message: NotRequired[str]
    rerun: NotRequired[str]


class JobSummary(TypedDict):
    """What lists and details say of a job. `name` is the source's; `display_name` is the one on the dashboard."""

    key: str
    phase: str
    outcome: str
    delta: dict[str, str]
    marks: list[str]
    name: str
    series: str
    message: str
    url: str
    display_name: NotRequired[str]
    attempt_history: NotRequired[list[ListedAttempt]]


class ListedJob(JobSummary):
    """A job in a list. `ended` is in ns UTC, and `index` is that of its latest entry.

    `standing_miss` is the miss of an earlier attempt that still counts although `outcome` does not show it.
    """

    standing_miss: NotRequired[str]
    contract: str
    ended: str
    index: int
    partition: int


class JobListing(msgspec.Struct):
    """`total` counts all matches. `position` is where a caller continues to get later outcomes."""

    jobs: list[ListedJob]
    total: int
    position: Position
    read_model: dict[str, Any] = {}
    notes: list[str] = []


class ShownJob(JobSummary):
    """The document of `finality jobs show --json`. `contract` has the contract's name and version.

    `history_unavailable` is present and true if `history` is empty only because Kafka cannot be reached.
    """

    contract: list[str]
    parent: str
    slot: str
    labels: dict[str, str]
    metrics: dict[str, str]
    expected: dict[str, str]
    actual: dict[str, str]
    history: list[dict[str, Any]]
    proof: dict[str, Any]
    proven: NotRequired[bool]
    history_unavailable: NotRequired[bool]
    reruns: NotRequired[list[str]]
    counted_as: NotRequired[str]
    judged_by: NotRequired[dict[str, str]]
    excuse: NotRequired[dict[str, str]]
    orders: NotRequired[list[ActionRequest]]


class JobDetails(msgspec.Struct):
    """A job, and remarks on where it was read."""

    job: ShownJob
    notes: list[str]


class JobCommand(TypedDict):
    """A command about one job. `partition` has processed it, and is null if the caller did not wait."""

    key: str
    number: int
    op: str
    partition: int | None


def unknown_job_text(key: str) -> str:
    """Return the message for a key that the site does not know."""
    return f"job {key} is not in the certified log; run 'finality jobs list' to list the jobs"


def checked_key(key: str) -> str:
    """Return a job key as it was typed. Raises `UsageError` if it is not valid."""
    if not is_job_key(key):
        raise UsageError(f"{key!r} is not a valid job key; use tenant/source/instance/kind/id, percent-encoded")
    return key


@operation("/operations/jobs/list", "reader", is_heavy=True)
def list_jobs_by_key(
    selection: JobSelection, limit: Count = 50, ended_only: bool = False, order: JobOrder = "key"
) -> JobListing:
    """Lists the matching jobs by key, or those that ended last first. A limit of 0 lists all."""


@operation("/operations/jobs/follow", "reader")
def list_new_outcomes(selection: JobSelection, position: Position) -> JobListing:
    """Lists the matching outcomes after the position of an earlier listing."""


@operation("/operations/jobs/show", "reader")
def show_job(key: str) -> JobDetails:
    """Returns a job's outcome, requirements, history and proof."""


@operation("/operations/jobs/quarantine", "operator")
def quarantine_job(key: str, wait: Wait = 30) -> JobCommand:
    """Keeps an open job from getting an outcome until it is released."""


@operation("/operations/jobs/release", "operator")
def release_job(key: str, wait: Wait = 30) -> JobCommand:
    """Releases a job from quarantine."""


@operation("/operations/jobs/rerun", "operator")
def request_rerun(key: str, action: str = "", owner: str = "") -> None:
    """Requests an action for a finished job, by default the tenant's only one."""
