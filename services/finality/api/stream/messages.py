"""The messages of `schemas/validator.proto`, as classes."""

from __future__ import annotations

from typing import Any

from finality.api.documents import Job
from finality.runtime.serve_grpc import messages_of

__all__ = ["SERVICE", "message", "message_of"]

SERVICE = "finality.v1.Validator"
message = messages_of("validator", "finality.v1")
_SHARED = ("key", "phase", "outcome", "contract", "expected", "actual", "delta", "due", "marks", "ended", "changed")
_NAMES = ("display_name", "series", "labels", "message", "url")


_Job = message("Job")


def message_of(job: Job) -> Any:
    """Convert a job to its protobuf message."""
    return _Job(partition=job.partition, index=job.index, **{name: getattr(job, name) for name in _SHARED + _NAMES})
