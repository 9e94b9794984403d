"""The predicted audience of a series is the one that the alert service notifies."""

import pytest
from msgspec.structs import replace

from finality.features.alerts.audience import audience_of
from finality.features.series.destinations import DESTINATIONS, Choice, Subject
from finality.features.series.editor import Editor
from finality.options import ReceiverOptions
from support.across_runs.dependent_runs import MINUTE
from support.web.slack_api import TOKEN, SlackApiServer

FILTERS = {
    "webhook": {"tenants": ("other",)},
    "by-owner": {"owners": ("payments",)},
    "by-label": {"labels": {"tier": "gold"}},
    "by-contract": {"contracts": ("bill*",)},
    "timeouts": {"causes": ("EXPIRED",)},
}
EXPECTED = {
    "plain": ["#data"],
    "declined": [],
    "owned": ["by-owner"],
    "gold": ["by-label"],
    "billing": ["by-contract"],
    "bill-routed-away": ["#data"],
    "bill-unknown-route": ["by-contract"],
    "chosen": ["#data"],
    "through-contract": ["#data"],
    "no-longer-allowed": [],
}


@pytest.fixture
def site(watched):
    site = watched(
        **{
            "billing": {},
            "through-contract": {},
            "bill-routed-away": {"alerts": {"routes": [{"receivers": ["by-owner"]}]}},
            "bill-unknown-route": {"alerts": {"routes": [{"receivers": ["absent", "bot"]}]}},
        }
    )
    slack = SlackApiServer(lambda: site.case.now, "#data", "#old")
    receivers = {name: replace(site.case.receivers["webhook"], **row) for name, row in FILTERS.items()}
    site.use_receivers(bot=ReceiverOptions("slack", slack.url, TOKEN, allow={"default": ("#data",)}), **receivers)
    yield site
    slack.close()


def test_the_prediction_equals_the_receipts(site):
    Editor(site.registry, site.jobs, "").describe("default", "owned", {"owner": "payments"}, {})
    Editor(site.registry, site.jobs, "").notify(Subject("default", "series", "declined"), [""], site.case.receivers)
    for kind, name, channel in (
        ("series", "chosen", "#data"),
        ("contract", "through-contract", "#data"),
        ("series", "no-longer-allowed", "#old"),
    ):
        DESTINATIONS.put(site.registry.notes, Subject("default", kind, name).ident, Choice("default", (channel,)), 1)
    for name in EXPECTED:
        site.run(name, "FAILED", labels={"tier": "gold" if name == "gold" else "tin"})
    site.wait(MINUTE)
    for _ in range(3):
        site.sent()
    misses = site.case.alerting.outbox.misses.all.values()
    notified = {miss.series: sorted(name for name, one in miss.receipts.items() if one.reaches) for miss in misses}
    overview = site.overview()
    routings = {name: overview.routing("default", name, overview.find("default", name)) for name in EXPECTED}
    assert {name: audience_of(site.case.receivers, one) for name, one in routings.items()} == notified == EXPECTED
