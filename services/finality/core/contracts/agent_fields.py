"""The types of the fields under `agent`. The fold checks their shape, and only the node agent uses them."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta

__all__ = ["Cores", "CpuQuota", "PriorityClass"]

PriorityClass = Annotated[
    Literal["critical", "normal", "batch"],
    Meta(description="The job's share of a busy CPU, and the order in which jobs are frozen when memory runs short."),
]
CpuQuota = Annotated[
    str,
    Meta(
        pattern=r"^[1-9][0-9]{0,5}%$",
        description="The most CPU time that the job may use, where 100% is one core.",
        extra={"hint": "a whole percentage of one core, such as 50% or 200%"},
    ),
]
Cores = Annotated[
    tuple[Annotated[int, Meta(ge=0, le=8191)], ...],
    Meta(min_length=1, max_length=256, description="The numbers of the only cores on which the job may run."),
]
