"""`finality site fold` switches only to the newest fold version, and only if nothing prevents that."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from finality.cli import site
from finality.core.errors import Failed, UsageError
from finality.core.log.genesis import FOLD_VERSION
from finality.site.changes.fold_readiness import Obstacle, Readiness


@pytest.fixture
def send(monkeypatch):
    """Receives the command at a site with version 5, whose voter r2 is lost."""
    send = Mock()
    monkeypatch.setattr(site, "chosen_site", Mock())
    monkeypatch.setattr(site, "tips_of", lambda _: [SimpleNamespace(fold=5, sites=())])
    monkeypatch.setattr(site, "readiness_of", lambda *_: Readiness([], [Obstacle("dr", "r2", "r2 is not running")]))
    monkeypatch.setattr(site, "_command", send)
    return send


def test_only_a_blind_switch_ignores_a_lost_voter(send):
    with pytest.raises(Failed, match="r2 is not running"):
        site.fold(Mock())
    send.assert_not_called()
    site.fold(Mock(), blind=True)
    assert send.call_args.args[1].fold == FOLD_VERSION


@pytest.mark.parametrize("version", [6, FOLD_VERSION + 1])
def test_no_other_version_is_accepted(send, version):
    with pytest.raises(UsageError, match=f"only to fold version {FOLD_VERSION}"):
        site.fold(Mock(), version, blind=True)
    send.assert_not_called()


@pytest.mark.parametrize("version", [3, 5])
def test_a_version_that_the_site_has_reached_changes_nothing(send, version, capsys):
    site.fold(Mock(), version)
    assert "nothing was changed" in capsys.readouterr().out
    send.assert_not_called()
