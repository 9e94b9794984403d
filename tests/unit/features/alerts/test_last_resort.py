"""A system alert that matches no receiver still reaches someone, and a site without such a way says so."""

import pytest

from finality.features.alerts.last_resort import system_recipients, who_is_not_told
from finality.options import ReceiverOptions

WEBHOOK = ReceiverOptions("webhook")
TEAM = ReceiverOptions("pagerduty", tenants=("acme",))
OPERATIONS = ReceiverOptions("pagerduty", causes=("SYSTEM",))
MAIL = ReceiverOptions("email", allow={"default": ("example.com",)})


def bot(**allow):
    return ReceiverOptions("slack", key="xoxb", allow=allow)


@pytest.mark.parametrize(
    ("receivers", "expected"),
    [
        ({"hook": WEBHOOK, "ops": OPERATIONS, "bot": bot(default=("#a",))}, {"ops": ""}),
        ({"hook": WEBHOOK, "team": TEAM, "bot": bot(default=("#a",))}, {"hook": ""}),
        ({"team": TEAM, "bot": bot(acme=("#acme",), default=("#z", "#a"))}, {"bot": "#z"}),
        ({"bot": bot(acme=("C0123456789",))}, {"bot": "#C0123456789"}),
        ({"bot": bot(acme=("#acme",), beta=("#beta",))}, {}),  # One team must not see the other's jobs.
        ({"team": TEAM, "mail": MAIL}, {}),
    ],
)
def test_who_gets_system_alerts(receivers, expected):
    assert system_recipients(receivers) == expected


@pytest.mark.parametrize(
    ("receivers", "lacks_misses", "lacks_system"),
    [
        ({}, True, True),
        ({"mail": MAIL}, True, True),
        ({"ops": OPERATIONS}, True, False),
        ({"bot": bot(acme=("#acme",), beta=("#beta",))}, False, True),
        ({"bot": bot(default=("#a",))}, False, False),
        ({"hook": WEBHOOK}, False, False),
    ],
)
def test_the_warning_names_what_nobody_would_be_told(receivers, lacks_misses, lacks_system):
    warning = who_is_not_told(receivers)
    assert ("a failed job" in warning) == lacks_misses
    assert ("own failure" in warning) == lacks_system
