"""The way back: each step follows from what the sites say, and a return that was stopped anywhere ends the same."""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from finality.cli import site_failback
from finality.cli.main import command_line
from finality.core.errors import Failed, UsageError
from finality.core.log.accept_input import Home
from finality.core.log.control_topic import Numbered
from finality.core.names import Names
from finality.kafka.setup.topic_plan import generation_steps, topics
from finality.site.takeover.failback import Step, View, fail_back, left_by, missing, step_of
from support.command import faults_of
from support.histories.logs import DR, PRIMARY, epoch_command, two_sites

NAMES = Names.of("finality")
VOTERS = ("r1", "r2", "r3")
FOLLOWS = View(DR, PRIMARY, 1, behind=3, age_ms=1_000, voters=VOTERS, quorum=2)


class Killed(Exception):
    """The process ended here."""


@dataclass
class World:
    """Both sites, and a person who does what he is told. A process ends when it has done `lives` things."""

    forced: bool
    lives: int = 10**6
    there: dict[str, int] = field(default_factory=lambda: {plan.name: 4 for plan in topics(NAMES, 4, 3)})
    leads: Home = DR
    running: tuple[str, ...] = ()
    started: set[str] = field(default_factory=set)
    owed: int = 0
    takeovers: int = 0
    is_led: bool = True

    def act(self) -> None:
        """One more thing is to be done."""
        if not self.lives:
            raise Killed
        self.lives -= 1

    def look(self) -> View:
        """See `Return`."""
        self.act()
        target = Home("primary", 2 if self.forced else 1)
        if self.leads.site == "primary":
            return View(self.leads, self.leads, self.leads.generation, is_led=self.is_led)
        silent = () if "standby" in self.started else VOTERS
        return View(
            self.leads,
            target,
            NAMES.newest(self.there, 4).generation,
            running=self.running,
            behind=0 if "copier" in self.started else None,
            voters=VOTERS,
            silent=silent,
            quorum=2,
            owed=self.owed,
        )

    def create(self, target: Home) -> list[str]:
        """See `Return`: as `create_generation` does it, topic by topic."""
        made = []
        for plan in [
            plan for step in generation_steps(NAMES._replace(generation=target.generation), 4, 3) for plan in step
        ]:
            if plan.name not in self.there:
                self.act()
                self.there[plan.name] = plan.partitions
                made.append(plan.name)
        return made

    def take_over(self, target: Home) -> None:
        """See `Return`."""
        self.act()
        self.leads = target
        self.is_led = False
        self.act()
        self.is_led = True
        self.takeovers += 1

    def wait(self) -> bool:
        """See `Return`."""
        self.act()
        return True

    def hear(self, line: str) -> None:
        """Start what is asked for."""
        command = line.partition("start: finality run ")[2]
        if command:
            self.started.add(command.split()[0])
            self.owed = 0 if command.startswith("ingest") else self.owed


@pytest.mark.parametrize("forced", [True, False])
def test_failback_completes_all_steps_and_requests_services(forced: bool) -> None:
    world = World(forced, owed=7 if forced else 0)
    view, created = fail_back(world, world.hear)
    assert step_of(view) is Step.DONE
    assert world.leads == Home("primary", 2 if forced else 1)
    assert bool(created) == forced
    assert created[-1:] == ["finality.input.g2"][: len(created)]
    assert world.started == {"copier", "standby", *(["ingest"] if forced else [])}


def test_failback_killed_at_any_step_resumes_to_the_same_result() -> None:
    whole = World(forced=True, owed=7)
    fail_back(whole, whole.hear)
    for lives in range(10**6 - whole.lives):
        world = World(forced=True, owed=7, lives=lives)
        with pytest.raises(Killed):
            fail_back(world, world.hear)
        world.lives = 10**6
        fail_back(world, world.hear)
        assert world.leads == whole.leads, lives
        assert world.there == whole.there, lives
        assert world.takeovers == 1, lives


def test_prepare_stops_before_the_switchover() -> None:
    world = World(forced=True, owed=7)
    view, _ = fail_back(world, world.hear, prepare=True)
    assert step_of(view) == Step.MOVE
    assert world.leads == DR
    assert world.takeovers == 0


def test_a_dry_run_changes_nothing() -> None:
    world = World(forced=True)
    before = dict(world.there)
    lines: list[str] = []
    view, created = fail_back(world, lines.append, dry_run=True)
    assert step_of(view) == Step.CREATE
    assert created == []
    assert world.there == before
    assert lines == ["primary was replaced by a failover, so it continues with new topics of generation 2"]


def test_services_on_old_topics_block_creation_of_new_topics() -> None:
    world = World(forced=True, running=("r1", "r3"))
    world.wait = lambda: False  # type: ignore[method-assign]
    with pytest.raises(Failed, match="the old topics of primary are still used by r1, r3"):
        fail_back(world, world.hear)
    assert NAMES.newest(world.there, 4).generation == 1


def test_a_failback_waits_for_voters_that_are_about_to_leave_the_old_topics() -> None:
    world = World(forced=True, running=("r2",))

    def wait() -> bool:
        assert NAMES.newest(world.there, 4).generation == (1 if world.running else 2)
        world.running = ()
        return True

    world.wait = wait  # type: ignore[method-assign]
    assert fail_back(world, world.hear)[0].leads == Home("primary", 2)


def test_timeout_reports_missing_prerequisites() -> None:
    world = World(forced=False)
    world.wait = lambda: False  # type: ignore[method-assign]
    with pytest.raises(
        Failed, match="primary has no replicated data yet; voters not running: 3 of 3; when that is resolved, run"
    ):
        fail_back(world, lambda line: None)


@pytest.mark.parametrize(
    ("view", "step", "start"),
    [
        (FOLLOWS, Step.MOVE, []),
        (FOLLOWS._replace(silent=("r2",)), Step.MOVE, []),
        (
            FOLLOWS._replace(silent=("r2", "r3")),
            Step.FOLLOW,
            ["finality run standby --site primary --replica r2", "finality run standby --site primary --replica r3"],
        ),
        (
            FOLLOWS._replace(behind=None, silent=VOTERS),
            Step.FOLLOW,
            ["finality run copier --from dr --site primary"],  # which may begin with a saved state
        ),
        (FOLLOWS._replace(behind=10_001), Step.FOLLOW, ["finality run copier --from dr --site primary"]),
        (FOLLOWS._replace(age_ms=30_001), Step.FOLLOW, ["finality run copier --from dr --site primary"]),
        (FOLLOWS._replace(owed=1), Step.OFFER, ["finality run ingest --from primary --site dr"]),
        (FOLLOWS._replace(owed=None), Step.MOVE, []),  # nobody can tell any more
        (FOLLOWS._replace(leads=PRIMARY), Step.DONE, []),
    ],
)
def test_view_determines_next_step_and_services_to_start(view: View, step: Step, start: list[str]) -> None:
    assert (step_of(view), missing(view)) == (step, start)


def test_latest_takeover_from_a_site_is_found() -> None:
    homes = [DR, Home("primary", 2), Home("dr", 2)]
    commands = [Numbered((epoch, 0), epoch_command(epoch, home), epoch) for epoch, home in enumerate(homes, 2)]
    found = left_by(two_sites(), commands, "primary")
    assert (found.epoch, found.sides.old, found.sides.new) == (4, Home("primary", 2), Home("dr", 2))
    assert left_by(two_sites(), commands, "dr").sides.old == DR
    assert left_by(two_sites(), commands[:1], "primary").sides.old == PRIMARY
    with pytest.raises(UsageError, match="no site has taken over from dr"):
        left_by(two_sites(), commands[:1], "dr")


def test_dry_run_reports_current_step_and_services_to_start(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "site.toml").write_text('[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:1"}\n')
    monkeypatch.chdir(tmp_path)
    world = World(forced=True)
    monkeypatch.setattr(site_failback, "FailbackSteps", lambda *words, **more: world)
    world.there["finality.input.g2"] = 4
    words = ["--config", "site.toml", "site", "failback", "--dry-run", "--json"]
    command_line("site")(words, standalone_mode=False)
    said = capsys.readouterr()
    document = json.loads(said.out)
    assert faults_of("site-failback", document) == []
    assert (document["step"], document["to"], document["silent"]) == (
        "follow",
        {"site": "primary", "generation": 2},
        list(VOTERS),
    )
    assert document["start"] == ["finality run copier --from dr --site primary"]
    _, first, *hints = said.err.splitlines()
    assert [line.removeprefix("  start: ") for line in hints] == document["start"]
    assert "With 'finality serve', Compose, Helm or systemd, there is nothing to start" in first
