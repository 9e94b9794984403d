"""A site whose voters are all gone has nobody who tells an alert; `finality site status` says it."""

from __future__ import annotations

import pytest

from finality.cli.site import judge
from finality.core.errors import DependencyError
from finality.site.status import idle_line


def document(lives: tuple[bool | None, ...], leader: str | None = None, active: bool | None = True) -> dict:
    voters = [{"voter": f"r{number}", "lives": row} for number, row in enumerate(lives, 1)]
    return {"site": "primary", "active": active, "voters": voters, "partitions": [{"leader": None}, {"leader": leader}]}


def test_no_voter_runs():
    line = idle_line(document((False, False)))
    assert "start r1, r2: 'finality run reconciler --replica r1'" in line


@pytest.mark.parametrize(
    "other",
    [
        document((False, True)),
        document((None, None)),
        document((False, False), leader="r2"),
        document((False, False), active=False),
        document((), active=None),
    ],
    ids=["one runs", "not known", "a lease lasts", "a standby", "not reached"],
)
def test_nothing_is_said_of_others(other):
    assert idle_line(other) == ""


def test_it_is_said_and_no_failure(capsys):
    """Before the first start it is as it should be."""
    idle, well = ({**document((row,)), "alerts": [], "unreachable": []} for row in (False, True))
    judge([well])
    assert capsys.readouterr().err == ""
    judge([well, idle])
    assert "no voter is running" in capsys.readouterr().err
    with pytest.raises(DependencyError):
        judge([idle, {**well, "unreachable": ["Redis is away"]}])
