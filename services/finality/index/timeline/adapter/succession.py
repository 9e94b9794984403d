"""Describes a job's part in a run that its system has retried or continued under a new ID."""

from __future__ import annotations

import msgspec


class Succession(msgspec.Struct, frozen=True, omit_defaults=True, gc=False):
    """What a job takes from the jobs that are linked to it. All times are ns UTC, and 0 means unknown.

    The jobs of a run have the same `first_job` and `first_ns`, and one of them stands for the run. It lists the
    `others`, and they name it in `counted_as`. In a long run, only the latest jobs keep these two current.

    `since_ns` is when the run appeared or its limits last restarted, and `deadline_since_ns` is the same or the run's
    slot. `unmet` has the expected and the actual text of each limit that the job keeps but the run exceeds.
    """

    counted_as: str = ""
    others: tuple[str, ...] = ()
    has_successor: bool = False
    attempts: int = 1
    first_ns: int = 0
    since_ns: int = 0
    deadline_since_ns: int = 0
    finish_ns: int = 0
    slot: str = ""
    was_missed: bool = False  # An earlier job's failure stood.
    unmet: dict[str, tuple[str, str]] = {}
    first_job: str = ""  # Release 1.3 has stored neither this field nor the following ones.
    period_ns: int = 0  # If an earlier job was retried, reports count the run at this time.
    previous_run: str = ""  # A run's first job names the job that stands for the linked run before it.
    pause_ns: int = 0  # The run's shared name was last used again this long after its work was complete.
    is_checkpoint: bool = False  # The later jobs can be judged from this one, without the earlier ones.
    is_in_time: bool = False  # The job missed only the deadline of its slot, which had restarted with it.
