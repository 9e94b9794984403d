"""The refold's handling of a contract's `expect`: which fold version accepts it, and the term `finishBy`."""

from __future__ import annotations

import re
from typing import Any

from finality.verify.refold.requirements.quantities import short_time
from finality.verify.refold.strict_json import BadJson

FINISH = "finality.finish_by"
_FIELD = "[0-9A-Za-z*,/#-]+"


def check_schedule(spec: dict[str, Any], version: int) -> None:
    """Raise `BadJson` unless this fold version accepts the schedule, whose shape is already checked."""
    expect = spec["expect"]
    if len(expect.keys() & {"cron", "onCalendar", "every", "successEvery"}) != 1:
        raise BadJson("a schedule has exactly one kind")
    if "finishBy" in expect and "deadline" in spec:
        raise BadJson("finishBy excludes deadline")
    if version < 3 and (
        expect.keys() != {"cron", "zone", "grace"}
        or len(expect["cron"]) > 200
        or not re.fullmatch(f"{_FIELD}( {_FIELD}){{4}}", expect["cron"])
    ):
        raise BadJson("a schedule with more than five cron fields, a zone and a grace period needs fold version 3")


def finish_at(text: str | None) -> int | None:
    """Parse the validator's `finishBy` metric into a deadline in ns, or return None if it is missing or invalid."""
    if not text or not re.fullmatch("[0-9]{1,10}", text) or int(text) >= 9 * 10**9:
        return None
    return None if len(text) == 10 and text[0] == "0" else int(text) * 10**9


def finish_found(due: int | None, end: int | None) -> tuple[str, str]:
    """Compare a run's `end` with its `finishBy` deadline, and return the actual text and the verdict."""
    if due == 0:
        return ("NONE", "")
    if due is None or end is None:
        return ("MISSING", "UNKNOWN")
    distance = short_time(abs(end - due))
    return (distance + " early", "") if end <= due else (distance + " late", "UNMET")
