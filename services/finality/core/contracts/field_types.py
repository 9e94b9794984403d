"""The types of the fields of a contract document, with their limits and descriptions."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta

from finality.core.contracts.quantity import MAX_METRIC_BOUNDS, UNITS

DURATION = r"^([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?([0-9]+us)?([0-9]+ns)?$"

Name = Annotated[
    str,
    Meta(
        pattern=r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$",
        max_length=63,
        description="Lower-case letters, digits and hyphens.",
        extra={"hint": "lower-case letters, digits and hyphens"},
    ),
]
Tenant = Annotated[
    str,
    Meta(
        pattern=r"^[A-Za-z0-9][-A-Za-z0-9_.]*$",
        max_length=63,
        description="Tenant whose jobs may be selected.",
        extra={"hint": "letters, digits and -_."},
    ),
]
SharingTenant = Annotated[
    str,
    Meta(
        pattern=r"^[A-Za-z0-9][-A-Za-z0-9_.]*$",
        max_length=63,
        description="The tenant that shares the series with this one.",
        extra={"hint": "letters, digits and -_."},
    ),
]
Word = Annotated[
    str,
    Meta(
        pattern=r"^[A-Za-z0-9][-A-Za-z0-9_.:/]*$",
        max_length=128,
        extra={"hint": "letters, digits and -_.:/"},
    ),
]
Identifier = Annotated[
    str,
    Meta(
        pattern=r"^[A-Za-z_][A-Za-z0-9_]*$",
        max_length=63,
        extra={"hint": "letters, digits and underscores, not starting with a digit"},
    ),
]
Glob = Annotated[
    str,
    Meta(
        min_length=1,
        max_length=256,
        description="Pattern for the job's name: * matches any text, ? one character, and [a-z] a set.",
    ),
]
SeriesGlob = Annotated[
    str,
    Meta(
        min_length=1,
        max_length=256,
        description="Pattern for the job's series, written like the one for its name.",
    ),
]
LabelName = Annotated[str, Meta(pattern=r"^[!-~]+$", max_length=128, extra={"hint": "printable ASCII without spaces"})]
Labels = Annotated[dict[LabelName, Annotated[str, Meta(max_length=256)]], Meta(max_length=16)]
Duration = Annotated[
    str,
    Meta(
        pattern=DURATION,
        min_length=2,
        max_length=64,
        description="A duration such as 1h30m, 800ms, 1.5h or PT90M. The units are d, h, m, s, ms, us and ns.",
        extra={"is": "duration"},
    ),
]
Pause = Annotated[
    str,
    Meta(pattern=DURATION, min_length=2, max_length=64, description="A duration, or 0s.", extra={"is": "pause"}),
]
Deadline = Annotated[
    str,
    Meta(
        pattern=f"^none$|{DURATION}",
        max_length=64,
        description=(
            "The time that a run has from its slot, or else its creation. With none, a scheduled run is never overdue."
        ),
        extra={"is": "deadline"},
    ),
]
Settle = Annotated[
    str,
    Meta(
        pattern=f"^none$|{DURATION}",
        max_length=64,
        description=(
            "How long a job must stay in a terminal phase before its outcome is final. Use none only for sources that "
            "never reopen a job."
        ),
        extra={"is": "settle"},
    ),
]
BoundText = Annotated[
    str,
    Meta(
        pattern=rf"^ *(<|<=|>|>=|==|!=|≤|≥|≠) *-?[0-9]+(\.[0-9]+)? *({'|'.join(filter(None, UNITS))})? *$",
        max_length=80,
        description=(
            "A comparator, a number and an optional unit, such as '>= 1200 req/s'. Metrics are read in the base unit "
            "(s, B, req/s, %)."
        ),
        extra={"is": "bound"},
    ),
]
BoundList = Annotated[
    tuple[BoundText, ...],
    Meta(
        min_length=1,
        max_length=MAX_METRIC_BOUNDS,
        description="Bounds that must all hold, such as a minimum and a maximum.",
    ),
]
Expression = Annotated[
    str,
    Meta(
        min_length=1,
        max_length=1024,
        description="CEL expression of type bool, without comprehensions and maps. Every number is a double.",
        extra={"is": "cel"},
    ),
]
Url = Annotated[
    str, Meta(pattern=r"^https?://[^\s/]+[^\s]*$", max_length=2048, extra={"hint": "http://… or https://…"})
]

Zone = Annotated[
    str,
    Meta(
        pattern=r"^[A-Za-z0-9_+-]+(/[A-Za-z0-9_+-]+)*$",
        max_length=64,
        description="Name of a time zone, such as Europe/Zurich.",
        extra={"hint": "a name such as Europe/Zurich"},
    ),
]

PingId = Annotated[
    str,
    Meta(
        pattern=r"^([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{40})$",
        max_length=40,
        description="Pings by this UUID count as runs of the selected series.",
        extra={"hint": "a UUID in lower case, or the unique_key of a check from healthchecks.io"},
    ),
]
Series = Annotated[str, Meta(min_length=1, max_length=256, description="The exact name of a series.")]
Quantity = Annotated[
    str,
    Meta(
        pattern=r"^(runTime|latency|metrics\.[A-Za-z0-9][-A-Za-z0-9_.:/]{0,127})$",
        extra={"hint": "runTime, latency, or metrics.NAME"},
    ),
]
Factor = Annotated[
    str,
    Meta(
        pattern=r"^[0-9]{1,6}(\.[0-9]{1,6})?x$",
        extra={"hint": "a factor of the baseline, such as 2x, or 1.1x for 10% more and 0.9x for 10% less"},
    ),
]
Share = Annotated[
    str, Meta(pattern=r"^[1-9][0-9]?(\.[0-9]{1,4})?%$", extra={"hint": "a share from 1% to 99.9999%, such as 99.5%"})
]

Ended = Literal["SUCCEEDED", "FAILED", "CANCELLED", "SKIPPED", "INCONCLUSIVE", "CONTINUED"]
Endings = Annotated[tuple[Ended, ...], Meta(min_length=1, max_length=6)]
Instance = Annotated[str, Meta(min_length=1, max_length=256, description="The exact instance in the job's key.")]
SplitBy = Annotated[
    tuple[LabelName, ...],
    Meta(
        max_length=4,
        description="Labels, such as host, whose values are tracked separately in a series.",
    ),
]
