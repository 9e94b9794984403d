"""`finality site status` on a virtual installation: its first sentence, its exit code and its advice."""

import re

import pytest

from operations.status_stories import played
from support.command import faults_of

HEALTHY = "primary is active; the standby dr could take over now."


@pytest.fixture(scope="module")
def seen():
    return played()


def sentence(done):
    return done["out"].partition("\n")[0]


@pytest.mark.parametrize("state", ["idle", "under load", "voter caught up", "quick start"])
def test_a_healthy_installation_says_so_and_exits_with_0(seen, state):
    assert sentence(seen[state]) == HEALTHY
    assert seen[state]["code"] == 0


def test_a_standby_whose_voter_is_behind_its_replicated_log_has_not_caught_up(seen):
    done = seen["voter behind"]
    assert done["code"] == 1
    assert re.search(r"dr cannot take over, because its voter r1 is still catching up \(\d+ entries", sentence(done))
    assert "wait for r1" in done["err"]


@pytest.mark.parametrize("command", ["voter {}", "refusal, voter {}"], ids=["status", "failover"])
def test_only_a_stopped_voter_is_to_be_started(seen, command):
    stopped = seen[command.format("stopped")]
    loading = seen[command.format("loading")]
    assert stopped["code"] == loading["code"] == 1
    assert "0 running voters" in stopped["err"]
    assert "start the" in stopped["err"]
    assert "wait for r1 to catch up" in loading["err"]
    assert "0 running voters" not in loading["err"]
    assert "start the" not in loading["err"]


def test_a_stage_that_does_not_get_going_fails_the_status(seen):
    done = seen["slow start"]
    assert done["code"] == 1
    assert sentence(done).startswith("primary is active (1 open problem);")
    assert done["err"] == "the projector in projector@host:2 is still starting"


def test_the_standby_is_judged_while_the_active_site_is_down(seen):
    expected = (
        "primary is the active site, but it is unavailable; the standby dr could take over now (its replication lag "
        "is unknown)."
    )
    assert sentence(seen["active down"]) == sentence(seen["active down, only dr"]) == expected
    assert seen["active down"]["code"] == 3
    assert seen["active down, only dr"]["code"] == 1


def test_a_stopped_copier_is_named_with_what_a_failover_would_strand(seen):
    done = seen["copier stopped"]
    assert done["code"] == 1
    assert re.search(r"dr is \d+ records \(\d+ s\) behind, which a failover would strand", sentence(done))
    assert "check its copier" in done["err"]


def test_a_recent_failover_is_named_with_what_it_left_behind(seen):
    lost = sentence(seen["after failover"])
    assert lost.startswith("dr is active; primary is unavailable and cannot take over; the failover from primary 2 min")
    assert lost.endswith("ago may have left events stranded there, and their number is unknown.")
    assert "left 7 records still to be recovered" in sentence(seen["old site back"])
    assert sentence(seen["next day"]) == "dr is active; primary is an archive and cannot take over."


def test_json_has_the_sentence_and_shows_what_is_unknown_as_unknown(seen):
    for name in ("healthy documents", "documents after failover"):
        assert faults_of("site-status", seen[name]) == []
    assert [row["summary"] for row in seen["healthy documents"]["sites"]] == [HEALTHY, HEALTHY]
    (lost,) = [row for row in seen["documents after failover"]["sites"] if row["site"] == "primary"]
    assert "is unknown" in lost["debts"][0]["what"]
    assert lost["copy_behind"] is None


def test_an_unreachable_site_lists_the_voters_of_the_log_and_not_of_an_outdated_configuration(seen):
    (lost,) = [row for row in seen["documents after failover"]["sites"] if row["site"] == "primary"]
    assert lost["voters"] == [{"voter": "r1", "lives": None, "leads": [], "behind": None, "catching_up": None}]
