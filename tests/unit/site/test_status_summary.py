"""The verdicts on single sites, and the sentence that is made of them."""

from types import SimpleNamespace

import pytest

from finality.core.errors import Retry
from finality.site import roles, status
from finality.site.readiness import Verdict, active_verdict, standby_verdict
from finality.site.status_lines import ACCESS_DENIED
from finality.site.status_summary import RecentFailover, summary_of
from support.waiting import until

STATES = {"up": (True, False), "down": (False, False), "behind": (True, True), "loading": (False, True)}


def document(*states, **fields):
    """The status of the standby dr, whose quorum is 2."""
    voters = [
        {"voter": f"r{number}", "lives": STATES[state][0], "catching_up": STATES[state][1], "behind": None}
        for number, state in enumerate(states or ("up", "up", "up"), 1)
    ]
    known = {"site": "dr", "role": "standby", "fold": 5, "quorum": 2, "alerts": [], "unreachable": []}
    return known | {"voters": voters} | fields


def lag(records=0, age_ms=0, place=9):
    return [{"records": records, "age_ms": age_ms, "place": place}]


QUARANTINED = [{"name": "QUARANTINED", "replica": "r2"}]


@pytest.mark.parametrize(
    ("found", "lags", "text", "advice"),
    [
        (document("up", "up", "down"), lag(10_000, 30_000), "could take over now", ""),
        (document("up", "behind", "up"), lag(), "could take over now", ""),
        (document("up", "down", "down"), lag(), "it has 1 running voter and needs 2", "start the stopped voters"),
        (document("up", "loading", "down"), lag(), "r2 is still catching up", "wait for r2"),
        (document("down", "behind", "down"), lag(), "it has 1 running voter and needs 2", "start the stopped"),
        (document("up", "behind", "down", alerts=QUARANTINED), lag(), "the quarantined r2", "see its system alert"),
        (document(), lag(22_000, 1_000), "is 22,000 records (1 s) behind", "check its copier"),
        (document(), lag(None, 31_000, None), "is 31 s behind", "check its copier"),
        (document(), lag(3, 0, 0), "nothing was replicated yet", "check its copier"),
        (document(), lag(0, 0, 0), "could take over now", ""),
        (document(fold=1), lag(), "cannot take over until the upgrade is complete", ""),
        (document(quorum=None), None, "is not part of the installation", "run 'finality site add dr'"),
        (document(unreachable=[f"{ACCESS_DENIED}no"]), None, "cannot be read with these credentials", ""),
    ],
)
def test_whether_a_standby_could_take_over(found, lags, text, advice):
    verdict = standby_verdict(found, lags)
    assert text in verdict.text
    assert verdict.advice.startswith(advice)
    assert bool(verdict.advice) == bool(advice)


def test_a_mirrored_standby_cannot_take_over_but_is_no_problem():
    verdict = standby_verdict(document(), lag(None, 1_000, None), is_mirrored=True)
    assert verdict == Verdict("the standby dr cannot take over, because an external mirror feeds it")


@pytest.mark.parametrize(
    ("found", "text", "is_problem"),
    [
        (document("up", "up", "down", role="active"), "dr is active", False),
        (document("up", "down", "down", role="active"), "dr is active, but decides no outcomes, because", True),
        (document(), "dr is still taking over", True),
    ],
)
def test_whether_the_active_site_works(found, text, is_problem):
    verdict = active_verdict(found)
    assert verdict.text.startswith(text)
    assert bool(verdict.advice) == is_problem


@pytest.mark.parametrize(
    ("failover", "ending"),
    [
        (None, "."),
        (RecentFailover("a", 120, True, 0, 0), "; the failover from a 2 min ago left nothing more to recover."),
        (
            RecentFailover("a", 120, True),
            "; what the failover from a 2 min ago left behind is unknown (see 'finality site fork').",
        ),
    ],
)
def test_the_sentence_for_a_single_site(failover, ending):
    assert summary_of("b", {"b": Verdict("b is active")}, 0, failover) == f"b is active; there is no standby{ending}"


def test_silent_sites_are_waited_for_once_and_at_the_same_time(monkeypatch):
    asked = []

    def open_site(context, name):
        asked.append(name)
        until(lambda: len(set(asked)) == 2, "the request to the other site", timeout_s=20)
        raise Retry("no answer for 8 s")

    monkeypatch.setattr(status, "open_site", open_site)
    monkeypatch.setattr(roles, "open_site", open_site)
    context = SimpleNamespace(sites=dict.fromkeys("ab"), site=lambda name: SimpleNamespace(voters=("r1",)))
    (found,) = roles.statuses_of(context, ["a"])
    assert sorted(asked) == ["a", "b"]
    assert found["summary"].startswith("No site could be read, so it is unknown which one is active")
