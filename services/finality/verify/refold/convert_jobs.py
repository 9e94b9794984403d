"""Converts the jobs that were first seen before fold version 5. The switch to version 7 does this once."""

from __future__ import annotations

import json
from typing import Any

from finality.verify.refold.attempts.collect_reports import keep_reports
from finality.verify.refold.attempts.judge_attempts import judge_attempts
from finality.verify.refold.attempts.run import Request
from finality.verify.refold.hashing import canonical
from finality.verify.refold.job_state import JUDGES_ATTEMPTS, ON_TRIAL, Job
from finality.verify.refold.parse_events import ENDED
from finality.verify.refold.requirements.schedules import FINISH, finish_at

CONVERTING_VERSION = 7
# These are positions in a job's item.
_ORDER = 3
_PHASE = 4
_FLAGS = 15
_RARE = 16
_SILENT_SINCE = 17

_VERSION_4_TAIL = ("0", None, "0")  # `silent_since`, the description and `stored`, when a job has none of them
_TIER = 2**68  # From version 2 on, an ending is two tiers above the other events of its attempt.
_NO_TIME = -(2**63)
_MAX_TIME = 2**63 - 1
_KEPT_ATTEMPTS = 10


def converted(item: bytes) -> bytes:
    """Return a job's state item in the form that it has if the job was first seen under version 5 or later."""
    key, _, body = item.partition(b"\0")
    row = json.loads(body)
    if row[_FLAGS] & JUDGES_ATTEMPTS:
        return item
    row[_FLAGS] = row[_FLAGS] & ~ON_TRIAL | JUDGES_ATTEMPTS
    if missing := _VERSION_4_TAIL[len(row) - _SILENT_SINCE :]:
        row += missing
        order = row[_ORDER]
        if order[0] == 0 and row[_PHASE] in ENDED and int(order[2]) < _TIER // 2:
            order[2] = str(int(order[2]) + 2 * _TIER)
        if row[_RARE]:
            row[_RARE][1] = [value for metric in row[_RARE][1] if (value := _value(*metric))]
    return key + b"\0" + canonical(row)


def store_earlier_requests(job: Job, now_ns: int) -> None:
    """Store the requests that an open job made before it was converted, so that it stays open for their reruns.

    The job has not recorded which attempt each request was for. None of its attempts has had a final outcome, so each
    one that has been followed counts as having a request.
    """
    requested = [rule for rule in job.contract.compensations if job.budgets.get(rule["action"])]
    if not requested:
        return
    rule = next((rule for rule in requested if rule["on"] == "EXPIRED"), requested[0])
    run = keep_reports(job)
    judge_attempts(job, run, is_open=True)
    if (last := run.ruling.last_number) is None:
        return
    if last > 1 and not job.command:  # The last attempt is itself the answer.
        last -= 1
    for number in range(last + 1)[-_KEPT_ATTEMPTS:]:
        run.requests[number] = Request(rule["on"], now_ns + rule["expires"])
    judge_attempts(job, run, is_open=True)  # The requests can change which attempt the job shows.


def _value(name: str, order: list[Any], text: str, is_contested: int) -> list[Any] | None:
    """Convert a metric to a row of the table of values, or return None if that table would not hold it."""
    if name == FINISH:
        finish = None if is_contested else finish_at(text)
        return None if finish is None else [name, [3, 0, str(-(finish or _MAX_TIME))], str(finish // 10**9), 0, 0, ""]
    if order[0] > 0:  # A revision or a rerun orders the value.
        return [name, order, text, is_contested, 0, ""]
    place = (int(order[2]) + _TIER // 2) % _TIER - _TIER // 2 if order[0] == 0 else int(order[2]) * 16 + 8
    time = "" if place // 16 == _NO_TIME else str(place // 16)
    return [name, [0, order[1], str(place)], text, is_contested, order[1], time]
