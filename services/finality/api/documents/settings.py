"""The API's documents about API tokens and alert receivers."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec

ALL = "*"  # In the tenants of a token, this means all tenants.

_Name = Annotated[str, msgspec.Meta(min_length=1, max_length=512)]


class AnonymousSeries(msgspec.Struct):
    """A series that has reported over HTTP without a token in the last 100 days."""

    tenant: str
    name: str


class TokenRequest(msgspec.Struct, forbid_unknown_fields=True, omit_defaults=True):
    """A request to create an API token. The tenant `*` means all tenants.

    `expires` is a duration such as 90d. The default is the longest duration that is allowed. With the first token,
    `with_job_token` also creates a token for the jobs that have reported without one.
    """

    name: str
    role: Literal["reader", "operator", "admin", "producer"]
    tenants: Annotated[list[_Name], msgspec.Meta(max_length=100)]
    expires: Annotated[str, msgspec.Meta(max_length=64)] = ""
    with_job_token: bool = False


class CreatedToken(msgspec.Struct):
    """A newly created API token.

    `token` is the secret text, which is returned only once. `ends` is the expiry time, or "" if it never expires.
    `anonymous_series` is null unless this token has ended anonymous access, and then lists the series that need a token
    now. `job_token` is the secret text of the token that `with_job_token` has requested. That token has the role
    producer for all tenants, and never expires.
    """

    id: str
    name: str
    token: str
    ends: str
    anonymous_series: list[AnonymousSeries] | None = None
    job_token: str = ""


class TokenRow(msgspec.Struct):
    """A valid API token, without its secret. An empty time means never, and `used` is accurate to an hour."""

    name: str
    id: str
    role: str
    tenants: list[str]
    created: str
    ends: str
    used: str


class TokenList(msgspec.Struct):
    """A list of API tokens.

    `latest_expiry` is the latest expiry time that the caller may give a new token, or "" if there is no limit.
    `anonymous_series` lists the series that the first token would cut off, and is null once anonymous access has ended.
    """

    tokens: list[TokenRow]
    latest_expiry: str = ""
    anonymous_series: list[AnonymousSeries] | None = None


class LastDelivery(msgspec.Struct):
    """When a message was last sent to a receiver, and whether it accepted that message.

    `problem` has the status or the error code of a message that it did not accept.
    """

    at: str
    accepted: bool
    problem: str = ""


class ReceiverRow(msgspec.Struct, kw_only=True):
    """An alert receiver, with its filters and delivery status.

    An empty filter matches everything. A filter is null if it may contain names of other tenants. Only deliveries for
    the caller's tenants are included. `undelivered` counts the alerts whose last delivery attempt failed, if
    they are open or will be tried again.
    """

    name: str
    kind: str
    tenants: list[str]
    contracts: list[str] | None
    owners: list[str] | None = []
    labels: dict[str, str] | None = {}
    causes: list[str]
    last_delivery: LastDelivery | None
    undelivered: int
    last_test: LastDelivery | None


class DestinationReceiver(msgspec.Struct, kw_only=True):
    """A receiver that delivers to the destinations which teams choose, with the status of those deliveries.

    `allowed` has each tenant's Slack channels, or its mail domains as `@DOMAIN`. See `ReceiverRow` for the rest.
    """

    name: str
    kind: str
    allowed: dict[str, list[str]]
    last_delivery: LastDelivery | None
    undelivered: int
    last_test: LastDelivery | None


class ReceiverList(msgspec.Struct):
    """The receivers to which the caller's tenants can route alerts.

    `allowed_destinations` has the Slack channels, and the mail domains as `@DOMAIN`, that their series and contracts
    can choose in addition.
    """

    receivers: list[ReceiverRow]
    allowed_destinations: list[str] = []
    destination_receivers: list[DestinationReceiver] = []


class ReceiverTestRequest(msgspec.Struct, forbid_unknown_fields=True):
    """The name of the receiver to test."""

    receiver: _Name


class ReceiverAnswer(msgspec.Struct):
    """A receiver's response to one test message.

    `message` is "opened" or "resolved". `is_taken` is true if the receiver accepted it. `answer` has only the
    response's status, because its body can repeat a secret.
    """

    receiver: str
    message: str
    is_taken: bool
    answer: str


class ReceiverTestResult(msgspec.Struct):
    """The responses to a test alert and to its resolution."""

    answers: list[ReceiverAnswer]
