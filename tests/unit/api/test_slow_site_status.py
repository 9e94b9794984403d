"""The API's cached status of the sites, when reading it is slow."""

from types import SimpleNamespace

from finality.api.backend import status
from finality.api.caller_identity import Principal
from finality.api.http.site_responses import sites_for

SITE = {"site": "dr", "role": "active", "epoch": 2, "voters": [], "partitions": [], "debts": [], "unreachable": []}


class SlowPool:
    """Each call takes 20 seconds, which a silent site and a busy machine add up to."""

    def submit(self, call, *arguments):
        def result(timeout_s):
            if timeout_s < 20:
                raise TimeoutError
            return call(*arguments)

        return SimpleNamespace(result=result)


def test_the_first_request_waits_for_a_slow_status(monkeypatch):
    monkeypatch.setattr(status, "statuses_of", lambda *_: [SITE])
    store = status.FollowedStatusStore(lambda: SimpleNamespace(sites=["dr"]), None, None, SlowPool())
    assert [row["site"] for row in store.sites()] == ["dr"]


def test_a_team_gets_the_summary_but_not_the_texts_of_problems():
    document = SITE | {"summary": "dr is active.", "problems": ["the projector in serve@secret-host:1 is stuck"]}
    (own,) = sites_for([document], Principal("root", "reader", None), "dr")
    (team,) = sites_for([document], Principal("team", "reader", frozenset({"acme"})), "dr")
    assert own.summary == team.summary == "dr is active."
    assert own.problems == document["problems"]
    assert ["secret-host" in line for line in team.problems] == [False]
