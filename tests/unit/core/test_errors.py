"""Errors that come out of another process are the same errors."""

from __future__ import annotations

import pickle

import pytest

from finality.core.errors import DependencyError, FinalityError, IntegrityFault, Rejected


@pytest.mark.parametrize(
    "error",
    [
        IntegrityFault("LOG_SHRUNK", "topic x"),
        Rejected("BAD_EVENT"),
        Rejected("BAD_EVENT", "x"),
        DependencyError("away"),
    ],
    ids=repr,
)
def test_an_error_survives_pickling(error: FinalityError) -> None:
    twin = pickle.loads(pickle.dumps(error))
    assert (type(twin), str(twin), vars(twin)) == (type(error), str(error), vars(error))
