"""The declarations of the operations on the Slack channels and mail addresses that teams choose."""

from typing import Annotated

from finality.api.declarations.operation import documented, operation
from finality.features.series.documents import Destinations, DestinationTest
from finality.formats.if_version import IfVersion

_Destination = Annotated[str, documented(pattern="^(#[^ @]+|[^ @]+@[^ @]+)$", maxLength=318)]


@operation("/destinations/show", "reader")
def show_destinations(tenant: str, series: str = "", contract: str = "") -> Destinations:
    """Returns the destinations of a series or of a contract, and those that its tenant may use."""


@operation("/destinations/set", "operator")
def set_destinations(
    tenant: str, notify: list[str], series: str = "", contract: str = "", reason: str = "", if_version: IfVersion = None
) -> Destinations:
    """Replaces the destinations of a series or of a contract. Each is a `#channel` or a mail address."""


@operation("/destinations/test", "operator", is_heavy=True)
def try_destination(tenant: str, destination: _Destination) -> DestinationTest:
    """Sends a test message to a destination that the tenant may use, at most once a minute."""
