"""The fold and the refold accept and reject the same values at the limits of each field of an event."""

from __future__ import annotations

import json

import pytest

from finality.core.event import MAX_ATTEMPT, MAX_TIME
from property.test_fold_two_ways import compare
from support.histories.borg_history import EncodedEvent, event_records, genesis
from support.histories.drawn import History

JOB = "default/s/i/run/1"
NO_NUMBERS = ["00", "07", "-0", "+7", " 7", "7 ", "7\n", "7.0", "7e0", "1_0", "٧", "²", "null", "9" * 5_000, 7, None]
NUMBERS = ["", *map(str, (0, 7, -7, 10**15, 10**18, 9 * 10**18, MAX_TIME, MAX_TIME + 1, 2**64)), *NO_NUMBERS]
BORDERS = {
    **dict.fromkeys(("at", "created", "start", "end", "slot", "revision", "revision_epoch"), NUMBERS),
    **dict.fromkeys(("attempt", "max_attempts"), (-1, 0, MAX_ATTEMPT, MAX_ATTEMPT + 1, "1", True, 1.0)),
    **dict.fromkeys(("job", "parent", "root"), ("", "a/b", "default/s/i/run/", "default/s/i/run/é", JOB + "2")),
    "reason": ("", "E_1", "e", "É", "E\n", "\nE", "E" * 64, "E" * 65),
    "word": ("", "\x7f", '"\\', "ü" * 256, "ü" * 257),
    "phase": ("", "UNKNOWN", "succeeded", "RUNNING", "CONTINUED"),
    "labels": (
        {},
        {"a": "b"},
        {"a": 1},
        {"finality.dev/order": ""},
        None,
        {"é": "b", "\x7f": "", "a" * 128: "ü" * 257, "b" * 129: ""},
    ),
    "name": ("", "ü" * 256, "ü" * 257, None),
    "series": ("", "ü" * 256, "ü" * 257, None),
    **dict.fromkeys(("message", "url"), ("", "\x00" * 1_024, "ü" * 1_025, None)),
    "repairs": ("", "0" * 32, None),
    "ends_children": (False, True, None),
}


@pytest.mark.slow(also_in_python=True)
@pytest.mark.parametrize("known", [False, True])
@pytest.mark.parametrize("field", BORDERS)
def test_both_folds_agree_on_boundary_values_of_each_field(field, known):
    kinds = set()
    for value in BORDERS[field]:
        events = [{"job": JOB, "at": "3", "phase": "PENDING"}] if known else []
        events.append({"job": JOB, "at": "7", "phase": "SUCCEEDED", "revision": "2", field: value})
        records = event_records([EncodedEvent(b"key", json.dumps(event).encode()) for event in events])
        kinds |= compare(History(genesis(), records))
    assert {"outcome", "rejected"} <= kinds
