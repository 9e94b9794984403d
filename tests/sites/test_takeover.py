"""The second site takes over, planned and forced, and the first one gets its place back: every event counts once, every
job has its outcome."""

from __future__ import annotations

import json
import signal
from collections.abc import Callable

import pytest

from finality.core.errors import Fenced
from finality.core.interfaces import ActiveSite
from finality.core.records import KIND, TICK
from finality.kafka.send_command import read_control
from finality.lab.stack import Stack
from finality.settings import load_context
from finality.site.fork import takeovers_of
from finality.site.open_site import open_site
from finality.site.takeover import TakeoverRequest
from finality.site.takeover import run as takeover
from finality.site.takeover.epoch_command import order
from support.cases.running import Running
from support.cases.site_case import SiteCase
from support.cases.workload import Load, Workload, borg_rows
from support.command import finality
from support.waiting import until


def running(here: SiteCase, work: Workload) -> tuple[Load, list[Running]]:
    """Both sites at work, with some events through; the load, and the services of the first site."""
    near = [here.launch("reconciler", "--lease-ms", "1000"), here.launch("ingest", "--session-ms", "6000")]
    here.copier()
    here.launch("reconciler", "--site", "dr", "--lease-ms", "1000")
    load = here.raw_load(work, each=5)

    def some() -> bool:
        return any(row.tip.index > 20 for row in here.watch.views.values())

    until(lambda: here.watch.read() or some(), lambda: f"some entries; {near}", lambda: load.step(len(work.rows) // 2))
    until(lambda: not any(row.places[1] == 0 for row in map(here.compare, ["log"], [0], strict=False)), "the copy")
    return load, near


def test_failover_after_broker_loss_recovers_events_when_they_return(
    sites: Callable[..., SiteCase], stack1: Stack
) -> None:
    here = sites()
    work = Workload(borg_rows(300))
    load, near = running(here, work)
    broker = stack1.brokers("primary")[0]
    broker.kill()
    for service in near:
        service.kill()
    try:
        lost = here.take_over("--forced", "--fenced", "killed")
    finally:
        broker.start(deadline_s=120)
    assert [row["partition"] for row in lost["partitions"] if row["serving_ms"] is not None] == [0, 1]
    assert [row["what"] for row in lost["debts"]] == ["control topic of primary", "sources of primary"]
    print(f"command to first certified entry: {max(row['serving_ms'] for row in lost['partitions'])} ms")
    assert here.take_over("--forced", "--fenced", "killed", "--to", "dr")["debts"] == []
    here.finality("run", "ingest", "--from", "primary", "--site", "dr")
    load.finish()
    here.flush()
    here.verify_site(here.dr, work)
    here.finality("site", "fork").assert_exits(0)


def test_replaced_site_that_keeps_running_is_fenced_and_ignored(
    sites: Callable[..., SiteCase],
) -> None:
    here = sites()
    work = Workload(borg_rows(300))
    load, near = running(here, work)
    frozen = here.launch("reconciler", "--lease-ms", "1000")  # the same voter, woken when all is over
    frozen.wait_for_line("ready", meanwhile=load.step)
    frozen.signal(signal.SIGSTOP)
    told = here.take_over("--forced", "--accept-fork")
    assert told["debts"] == []
    near[1].assert_exits(5, meanwhile=load.step)
    here.launch("ingest").assert_exits(5)
    here.finality("run", "ingest", "--from", "primary", "--site", "dr")
    frozen.signal(signal.SIGCONT)
    load.finish()
    here.flush()
    here.verify_site(here.dr, work)
    fork = here.finality("site", "fork")
    fork.assert_exits(0)
    (row,) = takeovers_of(load_context(str(here.config)), 5)
    assert [row[name] for name in ("epoch", "old", "new", "planned", "owed")] == [2, "primary", "dr", False, 0]
    assert row["not_copied"] is not None, row["trouble"]
    status = here.finality("site", "status", "--json")
    until(lambda: status.code is not None, "the status")
    first, second = json.loads(status.output[status.output.index("{") : status.output.rindex("}") + 1])["sites"]
    assert first["role"] == "archive"
    assert second["role"] == "active"
    assert second["epoch"] == 2
    assert second["summary"].startswith("dr is active")
    assert (
        "primary is an archive and cannot take over, but its voters still run; the failover from" in second["summary"]
    )
    assert "left nothing more to recover" in second["summary"]


def test_a_replaced_site_is_an_archive_even_if_it_certified_the_failover(sites: Callable[..., SiteCase]) -> None:
    """A voter that cannot reach the new site finds the command in its own control topic, and passes its log on."""
    here = sites()
    load, near = running(here, Workload(borg_rows(300)))
    for service in near:
        service.kill()
    here.take_over("--forced", "--fenced", "killed")
    alone = here.folder / "alone.toml"
    alone.write_text(here.config.read_text().partition("[sites.dr]")[0])
    voter = here.launch("reconciler", "--lease-ms", "1000", config=alone)

    def has_passed_on() -> bool:
        here.watch.read()
        return all(view.tip.active.site == "dr" for view in here.watch.views.values())

    until(has_passed_on, lambda: f"the handover; {voter}", load.step)
    first, second = finality("--config", here.config, "site", "status", "--json", folder=here.folder).document["sites"]
    assert (first["active"], first["role"], second["role"]) == (False, "archive", "active")
    assert ["failback --prepare" in debt["why"] for debt in first["debts"]] == [True]


def test_a_takeover_that_another_one_overtakes_exits_with_5(sites: Callable[..., SiteCase], monkeypatch) -> None:
    """The other command writes its epoch after this one has checked the sites."""
    here = sites()
    _, near = running(here, Workload(borg_rows(300)))
    for service in near:
        service.kill()
    here.take_over("--forced", "--fenced", "killed")
    judge = takeover.judge

    def judge_and_be_overtaken(*arguments):
        move = judge(*arguments)
        order(here.site, ActiveSite(3, "primary", 1), "")
        return move

    monkeypatch.setattr(takeover, "judge", judge_and_be_overtaken)
    wanted = TakeoverRequest(planned=False, forced=True, to="dr", accept_fork=True)
    with pytest.raises(Fenced, match="primary is taking over in epoch 3") as caught:
        takeover.take_over(load_context(str(here.config)), wanted, 60, print)
    assert caught.value.exit_code == 5


def test_repeatedly_killed_switchover_resumes_and_completes(sites: Callable[..., SiteCase]) -> None:
    here = sites()
    work = Workload(borg_rows(300))
    load, _ = running(here, work)
    for last_word in ("dr is taking over", "certified", "copied"):
        tool = here.finality("site", "takeover", "--planned", "--to", "dr")
        until(lambda tool=tool, word=last_word: word in tool.output or tool.code is not None, last_word, load.step)
        tool.kill()
    rivals = [here.finality("site", "takeover", "--planned", "--to", "dr") for _ in range(2)]
    for rival in rivals:
        rival.assert_exits(0, meanwhile=load.step)
    here.finality("run", "ingest", "--from", "primary", "--site", "dr")
    load.finish()
    here.flush()
    here.verify_site(here.dr, work)
    assert {read_control(site.kafka, site.names).last for site in (here.site, here.dr)} == {(2, 0)}


def test_switchover_and_back_reuses_the_same_topics(sites: Callable[..., SiteCase]) -> None:
    here = sites()
    work = Workload(borg_rows(300))
    load, near = running(here, work)
    told = here.take_over("--planned")
    assert told["kind"] == "planned"
    assert told["to"] == "dr"
    assert told["epoch"] == 2
    near[1].assert_exits(5, meanwhile=load.step)
    here.write_input(0, b'{"at":"1"}', ((KIND, TICK),))  # behind its end: it counts for nobody, also when read later
    here.finality("run", "ingest", "--from", "primary", "--site", "dr")
    here.finality("run", "copier", "--from", "dr", "--site", "primary")
    load.step(len(work.rows) // 3)
    back = here.finality("site", "failback", "--wait", "240")
    back.assert_exits(0, meanwhile=load.step)
    here.finality("run", "ingest")
    load.finish()
    here.flush()
    here.verify_site(here.site, work)
    here.finality("run", "copier", "--from", "primary", "--site", "dr")

    def follows() -> bool:
        found = finality("--config", here.config, "verify", "--against", "dr", "--json", folder=here.folder).document
        assert found["ok"], found
        return not any(row["behind"] for row in found["partitions"])

    until(follows, "the copy in the first direction again")


def test_failover_to_a_site_that_has_copied_nothing_since_its_switchover(sites: Callable[..., SiteCase]) -> None:
    """The last leader in that site's log is still its own process, which must open the new epoch all the same."""
    here = sites()
    work = Workload(borg_rows(300))
    load, near = running(here, work)
    here.take_over("--planned")
    near[1].assert_exits(5)
    told = here.take_over("--forced", "--accept-fork", "--to", "primary")
    assert told["epoch"] == 3
    assert [row["partition"] for row in told["partitions"] if row["serving_ms"] is not None] == [0, 1]
    here.finality("run", "ingest")
    load.finish()
    here.flush()
    here.verify_site(here.site, work)


def test_failback_after_a_fork_uses_a_new_topic_generation(sites: Callable[..., SiteCase]) -> None:
    here = sites()
    work = Workload(borg_rows(300))
    load, near = running(here, work)
    for service in near:
        service.kill()
    told = here.take_over("--forced", "--fenced", "killed")
    assert told["kind"] == "forced"
    assert told["to"] == "dr"
    assert told["epoch"] == 2
    assert told["debts"] == []
    here.finality("run", "ingest", "--from", "primary", "--site", "dr")
    back = here.finality("site", "failback", "--wait", "240")
    back.wait_for_line("  start: finality run copier", meanwhile=load.step)
    here.finality("run", "copier", "--from", "dr", "--site", "primary")
    here.launch("reconciler", "--lease-ms", "1000")
    back.assert_exits(0, meanwhile=load.step)
    here.finality("run", "ingest")
    load.finish()
    here.flush()
    returned = open_site(load_context(str(here.config)), "primary")
    assert returned.home.generation == 2
    here.verify_site(returned, work)
