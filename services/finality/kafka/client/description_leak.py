"""Works around a memory leak in confluent-kafka's `describe_topics`.

The extension keeps one reference too many to the ID in each description (`Admin_c_TopicDescription_to_py`, up to at
least version 2.16.2). Every reader fetches its topic's ID every two seconds, so a service would grow without bound.
"""

from __future__ import annotations

import ctypes
import sys
from concurrent.futures import Future
from functools import partial
from types import SimpleNamespace
from typing import Any

__all__ = ["without_leak"]

_release = ctypes.PYFUNCTYPE(None, ctypes.py_object)(("Py_DecRef", ctypes.pythonapi))


def without_leak(described: Future[Any]) -> Future[Any]:
    """Return a future with the same topic description, after releasing the reference that the library leaks.

    No other code may use `described`, because it would add references.
    """
    repaired: Future[Any] = Future()
    repaired.set_running_or_notify_cancel()
    described.add_done_callback(partial(_pass_on, repaired))
    return repaired


def _pass_on(repaired: Future[Any], described: Future[Any]) -> None:
    if (error := described.exception()) is not None:
        repaired.set_exception(error)
        return
    description, healthy = described.result(), SimpleNamespace(topic_id=object())
    if sys.getrefcount(description.topic_id) == sys.getrefcount(healthy.topic_id) + 1:  # A fixed library is left alone.
        _release(description.topic_id)
    repaired.set_result(description)
