"""A site whose voters are all gone has nobody who tells an alert; `finality site status` says it."""

from __future__ import annotations

import pytest

from finality.cli.site_status import judge
from finality.core.errors import DependencyError, Failed
from finality.site.status_lines import idle_line


def document(lives: tuple[bool | None, ...], leader: str | None = None, active: bool | None = True) -> dict:
    voters = [{"voter": f"r{number}", "lives": row} for number, row in enumerate(lives, 1)]
    return {"site": "primary", "active": active, "voters": voters, "partitions": [{"leader": None}, {"leader": leader}]}


def test_site_without_running_voters_shows_the_start_command():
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
        {**document((False, False)), "role": "archive"},
    ],
    ids=["one runs", "not known", "a lease lasts", "a standby", "not reached", "replaced in a failover"],
)
def test_no_idle_warning_unless_active_site_has_no_running_voter(other):
    assert idle_line(other) == ""


def test_a_site_without_a_voter_fails_the_status(capsys):
    idle, well = ({**document((row,)), "alerts": [], "unreachable": []} for row in (False, True))
    judge([well])
    assert capsys.readouterr().err == ""
    with pytest.raises(Failed, match="no voter is running"):
        judge([well, idle])
    with pytest.raises(Failed, match="far behind"):
        judge([{**well, "problems": ["far behind"]}])
    with pytest.raises(DependencyError):
        judge([idle, {**well, "unreachable": ["Redis is away"]}])
