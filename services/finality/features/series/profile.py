"""Defines a series' profile: the owner, runbook, severity and labels that alerts show and filters match."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

import msgspec

from finality.core.contracts.descriptive_fields import PROFILE_FIELDS
from finality.core.errors import UsageError
from finality.index.search_text import tag_of

if TYPE_CHECKING:
    from finality.core.contracts.contract import Contract

SEVERITIES = ("critical", "error", "", "warning", "info")  # A series without one is more urgent than a warning.
MAX_LABELS = 16
_LONGEST_TAG = 100
_LABEL = re.compile("[!-<>-~]{1,128}")


class Profile(msgspec.Struct, frozen=True, omit_defaults=True):
    """The descriptive fields of a series.

    `tags` are its labels; see `tags_of`. `is_mixed` means that it combines series with different owners.
    """

    owner: str = ""
    description: str = ""
    runbook: str = ""
    severity: str = ""
    tags: tuple[str, ...] = ()
    is_mixed: bool = False

    @property
    def fields(self) -> dict[str, str]:
        """The profile's owner, description, runbook and severity, without those that are empty."""
        return {name: text for name in PROFILE_FIELDS if (text := getattr(self, name))}

    @property
    def labels(self) -> dict[str, str]:
        """The profile's labels, except the long ones, of which only a hash is stored."""
        return dict(tag.split("=", 1) for tag in self.tags if "=" in tag)

    def matches(self, owners: Collection[str], labels: Mapping[str, str]) -> bool:
        """Whether the profile has one of `owners`, if any are given, and all of `labels`."""
        if owners and (self.is_mixed or self.owner not in owners):
            return False
        return not labels or all(tag in self.tags for tag in tags_of(labels))


NO_PROFILE = Profile()


class Routing(NamedTuple):
    """Everything about a series that decides who gets its alerts.

    `destinations` include those of its contract. `has_declined` means that the series was explicitly given none.
    """

    tenant: str
    contract: Contract | None
    profile: Profile
    labels: Mapping[str, str]
    destinations: tuple[str, ...]
    has_declined: bool = False


def tags_of(labels: Mapping[str, str]) -> tuple[str, ...]:
    """Labels as `name=value`. Every miss stores them, so a long one is replaced by its hash."""
    texts = map("=".join, labels.items())
    return tuple(sorted([text if len(text) <= _LONGEST_TAG else tag_of(text) for text in texts]))


def combined(profiles: Sequence[Profile], lead: Profile | None = None) -> Profile:
    """Merge the profiles of an alert's runs, keeping their highest severity and their common labels.

    The owner, description and runbook are those of `lead`, or else those that all runs agree on.
    """
    distinct = set(profiles)
    if len(distinct) <= 1:
        return next(iter(distinct), NO_PROFILE)
    texts = lead.fields if lead else dict(set.intersection(*[set(one.fields.items()) for one in distinct]))
    severities = {one.severity for one in distinct}
    return Profile(
        **(texts | {"severity": next((one for one in SEVERITIES if one in severities), "")}),
        tags=tuple(sorted(set.intersection(*[set(one.tags) for one in distinct]))),
        is_mixed=any(one.is_mixed or one.owner != profiles[0].owner for one in distinct),
    )


def with_texts_of(other: Profile | None, profile: Profile) -> Profile:
    """Return `profile` with the owner, description and runbook of `other`, if that is given."""
    if other is None:
        return profile
    return msgspec.structs.replace(profile, owner=other.owner, description=other.description, runbook=other.runbook)


def parse_labels(texts: Iterable[str]) -> dict[str, str]:
    """Read labels that are written as `name=value`. Raises `UsageError`."""
    labels: dict[str, str] = {}
    for text in texts:
        name, equals, value = text.partition("=")
        if not equals:
            raise UsageError(f"the label {text[:40]!r} has no value; write it as name=value")
        if labels.setdefault(name, value) != value:
            raise UsageError(f"the label {name[:40]!r} has two values; give only one")
    check_labels(labels)
    return labels


def check_labels(labels: Mapping[str, str]) -> None:
    """Raise `UsageError` if labels exceed their limits."""
    if len(labels) > MAX_LABELS:
        raise UsageError(f"there are {len(labels):,} labels; use at most {MAX_LABELS}")
    for name, value in labels.items():
        if not _LABEL.fullmatch(name):
            raise UsageError(f"{name[:40]!r} is not a label name; use 1 to 128 ASCII characters without spaces and =")
        if len(value) > 256 or not value.isprintable():
            raise UsageError(f"the value of the label {name} must have at most 256 printable characters")
