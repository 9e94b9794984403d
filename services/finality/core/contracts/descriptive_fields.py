"""Defines the descriptive contract fields: owner, description, runbook and severity.

The fold checks only their shape.
"""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta

PROFILE_FIELDS = ("owner", "description", "runbook", "severity")
RUNBOOK = r"https?://[A-Za-z0-9\[][!#-;=?-\[\]_a-z~]*"  # It excludes whatever could end a link in a chat message.
MAX_OWNER = 100
MAX_DESCRIPTION = 500
MAX_RUNBOOK = 500

Owner = Annotated[str, Meta(min_length=1, max_length=MAX_OWNER, description="The responsible team or person.")]
Description = Annotated[str, Meta(min_length=1, max_length=MAX_DESCRIPTION, description="What the job does.")]
Runbook = Annotated[
    str,
    Meta(
        pattern=f"^{RUNBOOK}$",
        max_length=MAX_RUNBOOK,
        description="A link to the instructions for a failure.",
        extra={"hint": "an http:// or https:// URL in which spaces and special characters are percent-encoded"},
    ),
]
Severity = Annotated[Literal["critical", "error", "warning", "info"], Meta(description="How urgent a miss is.")]
