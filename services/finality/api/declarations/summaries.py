"""The declarations of the operations on daily and weekly summaries."""

from finality.api.declarations.operation import operation
from finality.features.summaries.documents import SummaryPreview, SummarySchedule
from finality.formats.if_version import IfVersion


@operation("/summaries/list", "reader")
def list_summaries() -> list[SummarySchedule]:
    """Lists the receivers and the destinations that get a summary."""


@operation("/summaries/set", "operator")
def set_summary(
    tenant: str, destination: str, every: str, zone: str = "UTC", all_jobs: bool = False, if_version: IfVersion = None
) -> SummarySchedule:
    """Sets when a `#channel` or a mail address gets its summary, such as `Mon 08:00` or `08:00`.

    The summary covers the jobs that send their alerts there, or with `all_jobs` the whole tenant.
    """


@operation("/summaries/remove", "operator")
def remove_summary(tenant: str, destination: str, if_version: IfVersion = None) -> None:
    """Ends the summaries of a destination."""


@operation("/summaries/preview", "reader", is_heavy=True)
def preview_summary(recipient: str, tenant: str = "", all_jobs: bool | None = None) -> SummaryPreview:
    """Returns the summary that a receiver or a destination would get now. It has only the caller's tenants.

    For a destination, `all_jobs` replaces the stored choice.
    """
