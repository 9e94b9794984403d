"""Where an API stores reports, and what its health checks say."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from finality.api.intake import destination
from finality.core.errors import OutOfContact
from finality.settings import Context, Site


def api_at(monkeypatch, site, has_lapsed=False, unreachable=(), sites=("primary", "dr")):
    contacts = iter(SimpleNamespace(has_failed=name in unreachable) for name in sites)
    monkeypatch.setattr(destination, "KafkaContact", lambda ask, pool: next(contacts))
    active = Mock(**{"epoch.return_value": None})
    active.name = lambda: "primary"
    active.may_act.return_value = site == "primary" and not has_lapsed
    active.backing.has_lapsed.return_value = has_lapsed
    context = Context({name: Site({"bootstrap.servers": name}) for name in sites})
    return destination.Destination(context, site, active, Mock())


@pytest.mark.parametrize("site", ["primary", "dr"])
@pytest.mark.parametrize(("has_lapsed", "stores_at"), [(False, "primary"), (True, "dr")])
def test_reports_go_to_the_standby_only_while_the_backing_has_lapsed(monkeypatch, site, has_lapsed, stores_at):
    api = api_at(monkeypatch, site, has_lapsed)
    assert api.site() == stores_at
    assert api.health().accepting
    assert api.health().active == (site == "primary" and not has_lapsed)


@pytest.mark.parametrize(("site", "has_lapsed", "lost"), [("dr", False, "primary"), ("primary", True, "dr")])
def test_an_api_that_is_cut_off_refuses_reports_without_trying(monkeypatch, site, has_lapsed, lost):
    api = api_at(monkeypatch, site, has_lapsed, [lost])
    with pytest.raises(OutOfContact, match=f"cannot reach the site {lost}"):
        api.site()
    assert not api.health().accepting


def test_the_only_site_lets_a_report_wait_for_kafka(monkeypatch):
    api = api_at(monkeypatch, "primary", unreachable=["primary"], sites=["primary"])
    assert api.site() == "primary"
    assert not api.health().accepting
