"""The Slack channels and mail addresses that a team has chosen for the alerts of a series or a contract.

A destination holds no secret. It is reached through the receiver whose `allow` list has it for the team's tenant.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Literal, NamedTuple

import msgspec

from finality.core.errors import UsageError
from finality.core.note_collections import Collection, Derived, Limit
from finality.core.notes import Notes
from finality.core.series_aliases import RENAMES, Aliases, aliases_of
from finality.features.series.records import series_id
from finality.options import MAIL_ADDRESS, SLACK_CHANNEL, ReceiverOptions

MAX_DESTINATIONS = 10
_MAX_OF_TENANT = 200  # An alert records what each of its destinations was sent, and must fit into one Kafka record.


class Subject(NamedTuple):
    """A series or a contract for which alert destinations can be set."""

    tenant: str
    kind: Literal["series", "contract"]
    name: str

    @property
    def ident(self) -> str:
        """The key under which its destinations are stored in the notes topic."""
        return series_id(self.tenant, f"{self.kind}/{self.name}")

    def stored_as(self, aliases: Aliases) -> list[Subject]:
        """Return the subject under each name that can have destinations. The first one gets new ones."""
        names = aliases.keys(self.tenant, self.name) if self.kind == "series" else (self.name,)
        return [self._replace(name=name) for name in names]


class Choice(msgspec.Struct, frozen=True):
    """The alert destinations that a team has chosen for one series or contract.

    A series that was explicitly given none has an empty choice, so its misses have no last resort.
    """

    tenant: str
    destinations: tuple[str, ...]


DESTINATIONS = Collection(
    "destinations",
    Choice,
    key="TENANT/KIND/NAME",
    about="The Slack channels and mail addresses that get the alerts of a series or a contract",
    limit=Limit(10_000, "series and contracts with destinations", "set them for whole contracts", per_tenant=True),
    is_audited_by_writer=True,
)


_ALIASES = Derived(aliases_of, RENAMES)


def _choices(notes: Notes, subject: Subject, now_ns: int) -> list[Choice]:
    subjects = subject.stored_as(_ALIASES.get(notes, now_ns))
    return [choice for one in subjects if (choice := DESTINATIONS.get(notes, one.ident, now_ns))]


def chosen(notes: Notes, subject: Subject, now_ns: int) -> tuple[str, ...]:
    """Return the destinations that are set directly on a series or a contract."""
    return tuple(sorted({one for choice in _choices(notes, subject, now_ns) for one in choice.destinations}))


def has_declined(notes: Notes, subject: Subject, now_ns: int) -> bool:
    """Whether a series was explicitly given no destination."""
    return bool(_choices(notes, subject, now_ns)) and not chosen(notes, subject, now_ns)


def is_destination(name: str) -> bool:
    """Whether a name is a destination. The name of a configured receiver can contain neither `#` nor `@`."""
    return name.startswith("#") or "@" in name


def parse_destination(text: str) -> str:
    """Return the destination, with a `#` before a channel ID and a mail domain in lower case. Raises `UsageError`."""
    if SLACK_CHANNEL.fullmatch(text):
        return _prefixed(text)
    if not MAIL_ADDRESS.fullmatch(text):
        raise UsageError(
            f"{text[:80]!r} is not a destination; give a Slack channel such as '#data-oncall' or its ID, or one plain "
            "mail address such as data@example.com"
        )
    mailbox, _, domain = text.partition("@")
    return f"{mailbox}@{domain.lower()}"


def _prefixed(channel: str) -> str:
    return f"#{channel.removeprefix('#')}"


def _entries(receiver: ReceiverOptions, tenant: str) -> Iterable[str]:
    entries = receiver.allow.get(tenant, ())
    return map(_prefixed, entries) if receiver.kind == "slack" else entries


def parse_destinations(texts: Sequence[str]) -> tuple[str, ...]:
    """Return the distinct destinations of one series or contract in order, without empty texts. Raises `UsageError`."""
    if len(texts) > MAX_DESTINATIONS:
        raise UsageError(f"there are {len(texts):,} destinations; use at most {MAX_DESTINATIONS}")
    return tuple(sorted({parse_destination(text) for text in texts if text}))


def allowed(receivers: Mapping[str, ReceiverOptions], tenant: str, kind: str) -> list[str]:
    """Return the tenant's channels for the kind `slack`, and its mail domains for the kind `email`."""
    return sorted({entry for row in receivers.values() if row.kind == kind for entry in _entries(row, tenant)})


def first_channel(receivers: Mapping[str, ReceiverOptions], tenant: str) -> tuple[str, str]:
    """Return the first Slack channel that the configuration allows a tenant, after its receiver, or two empty texts."""
    bots = ((name, row) for name, row in receivers.items() if row.kind == "slack")
    return next(((name, entry) for name, row in bots for entry in _entries(row, tenant)), ("", ""))


def receiver_for(receivers: Mapping[str, ReceiverOptions], tenant: str, destination: str) -> str:
    """Return the name of the first receiver that lets the tenant use the destination, or "" if none does."""
    if SLACK_CHANNEL.fullmatch(destination):
        wanted = ("slack", _prefixed(destination))
    elif MAIL_ADDRESS.fullmatch(destination):
        wanted = ("email", destination.partition("@")[2])
    else:
        return ""
    kind, entry = wanted
    return next((name for name, row in receivers.items() if row.kind == kind and entry in _entries(row, tenant)), "")


def require_room(notes: Notes, subject: Subject, destinations: Iterable[str], now_ns: int) -> None:
    """Raise `UsageError` if setting `destinations` would exceed the tenant's limit of distinct destinations."""
    others = [choice for ident, choice in DESTINATIONS.all(notes, now_ns).items() if ident != subject.ident]
    used = {name for choice in others if choice.tenant == subject.tenant for name in choice.destinations}
    if len(used.union(destinations)) > _MAX_OF_TENANT:
        raise UsageError(f"a tenant can use {_MAX_OF_TENANT} different destinations; clear some, or use a mailing list")


def require_allowed(receivers: Mapping[str, ReceiverOptions], tenant: str, destinations: Iterable[str]) -> None:
    """Raise `UsageError` for the first destination that the tenant may not use."""
    for destination in destinations:
        if receiver_for(receivers, tenant, destination):
            continue
        if not receivers:
            raise UsageError(
                f"{destination} cannot be checked, because the configuration in use has no alert receivers; add a "
                "table [alerts.receivers.NAME] to finality.toml, which 'finality serve --local' reads from its folder. "
                "For a site that has another configuration, use --api URL"
            )
        is_channel = destination.startswith("#")
        noun = "channels" if is_channel else "mail domains"
        entries = allowed(receivers, tenant, "slack" if is_channel else "email")
        known = f"its {noun} are {', '.join(entries[:5])}" if entries else f"it has no {noun}"
        more = f" and {len(entries) - 5} more" if len(entries) > 5 else ""
        raise UsageError(
            f"tenant {tenant} may not notify {destination}; {known}{more}, and the site's administrator can add one "
            "to a receiver's 'allow' setting"
        )
