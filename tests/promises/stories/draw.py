"""Generates a random story from a seed.

Each story uses only some groups of steps. A rare sequence is then likely in a few stories, and one bug does not hide
other bugs in all of them. A third of the stories also focus on one combination of features, which would otherwise be
rare, and a further fifth focus on how runs fill slots. A person usually reacts to the latest miss, so such steps tend
to follow one.
"""

from __future__ import annotations

from dataclasses import replace
from random import Random
from typing import NamedTuple

from promises.model import OPEN_PHASES, TENANTS
from promises.receivers import OTHER_KINDS
from promises.stories.design import TERMS, ContractDesign
from promises.stories.draw_defaults import draw_default_story
from promises.stories.story import STARTS, Step, Story

_SECONDS = 500  # of virtual time, by a rough estimate
_MAX_STEPS = 48
_DEFAULT_STORIES = (".18", ".19", ".20")  # These stories of each seed use only the defaults.
_DIALECTS = ("", "", "", "vixie", "kubernetes", "croniter", "airflow", "quartz", "spring", "aws", "jenkins")
_SCHEDULES = ("cron", "cron", "cron", "calendar", "anchored", "every", "successEvery", "daily", "daily")
_BAD_ENDINGS = ("failed", "failed", "failed", "killed", "skipped", "inconclusive", "continued")
_PAUSE_ZONES = ("UTC", "Asia/Kathmandu", "America/St_Johns", "Pacific/Kiritimati", "Pacific/Pago_Pago")
_FAULTS = (
    *[("stop", target) for target in ("validator", "validator", "validator", "reconciler", "ingest", "executor")],
    *[("stop", "serve"), ("pause", "serve"), ("pause", "api"), ("kafka", ""), ("redis", "")],
)
# The groups of steps with the share of stories that use each, and those that the calm profile has.
_GROUPS = {
    "hangs": 0.55,
    "further attempts": 0.35,
    "edits": 0.4,
    "removals": 0.2,
    "silences": 0.45,
    "excuses": 0.25,
    "alerts": 0.25,
    "series": 0.25,
    "runs": 0.15,
    "actions": 0.2,
    "receivers": 0.2,
    "restarts": 0.3,
    "receiver outages": 0.15,
    "jumps": 0.18,
    "late reports": 0.15,
    "tracebacks": 0.4,
}
_CALM_GROUPS = {"silences", "alerts", "runs", "receivers", "tracebacks"}
_FAULT_GROUPS = {"restarts", "receiver outages", "jumps"}


class _Focus(NamedTuple):
    """Choices for the first contract, and the groups of steps and the scenarios that become more frequent.

    `step` is one of `slot_steps.py`, which then follows many runs of that contract.
    """

    choices: dict
    groups: tuple[str, ...] = ()
    scenarios: tuple[str, ...] = ()
    step: str = ""


_SCHEDULED = {"schedule": "cron", "selector": "series", "reports_end": False, "has_pause": False}
_RERUN = {"action": "rerun", "limit": "runTime", "terms": (), "settle_s": 5, "period_minutes": 1}
_NO_FOCUS = _Focus({})
_FOCUSES = (
    _Focus(_SCHEDULED | _RERUN, ("hangs",), ("absent", "hung")),
    _Focus(_SCHEDULED | {"schedule": "daily", "limit": "finishBy"}, ("edits",), ("healthy",)),
    _Focus(_SCHEDULED, ("edits",), ("absent",)),
    _Focus({"objective": "6h", "schedule": ""}, ("silences", "restarts", "receiver outages")),
    _Focus({"channel": "canonical", "selector": "series"}, ("excuses", "jumps")),
)
_LONG_GRACE = _SCHEDULED | {"period_minutes": 1}
_INTERVAL = _SCHEDULED | {"has_twins": False, "period_minutes": 4}
_NO_SUCCESS = _SCHEDULED | {"schedule": "successEvery", "fails_at_first": True}
_SLOT_FOCUSES = (
    _Focus(_LONG_GRACE | {"grace_s": 90}, scenarios=("absent",), step="extra_run"),
    _Focus(_LONG_GRACE | {"grace_s": 150, "limit": "runTime", "names_slot": False}, scenarios=("absent", "edge")),
    _Focus(_NO_SUCCESS | {"has_twins": False}),
    _Focus(_NO_SUCCESS | {"has_twins": True}),
    _Focus(_SCHEDULED, scenarios=("absent",), step="extra_run"),
    _Focus(_SCHEDULED | {"schedule": "daily", "limit": "finishBy"}, scenarios=("healthy",), step="extra_run"),
    _Focus(_INTERVAL | {"schedule": "every"}, ("restarts",), step="restart_in_interval"),
    _Focus(_INTERVAL | {"schedule": "successEvery"}, ("restarts",), step="restart_in_interval"),
)


def draw_story(seed, profile="faults"):
    """Generate a story. A calm one has independent series without objectives, and only the simpler steps."""
    if profile != "calm" and seed.endswith(_DEFAULT_STORIES):
        return draw_default_story(seed, profile == "faults")
    return _StoryGenerator(seed, profile).story()


class _StoryGenerator:
    def __init__(self, seed, profile):
        self._seed = seed
        self._rng = Random(f"{seed}/story")
        self._is_calm = profile == "calm"
        self._focus = self._rng.choice(_FOCUSES) if self._chance(0.35) and not self._is_calm else _NO_FOCUS
        slot_rng = Random(f"{seed}/slots")  # A separate generator keeps other stories stable if this list grows.
        if slot_rng.random() < 0.2 and not self._is_calm:
            self._focus = slot_rng.choice(_SLOT_FOCUSES)
        self._groups = {name for name, share in _GROUPS.items() if self._chance(share)} | {*self._focus.groups}
        self._groups &= {"calm": _CALM_GROUPS, "no-faults": _GROUPS.keys() - _FAULT_GROUPS}.get(profile, self._groups)
        self._designs = []
        self._link = ""
        self._steps = []
        self._seconds = 0

    def story(self):
        rng = self._rng
        count = min(rng.choice((1, 1, 2, 2, 3)), 2 if self._focus.choices.get("has_twins") else 3)
        self._designs = [self._design(may_have_twins=count < 3 and number == 0) for number in range(count)]
        self._designs[0] = replace(self._designs[0], **self._focus.choices)
        start = self._start() if self._focus is _NO_FOCUS else "ordinary"
        designs = tuple(self._designs)
        may_link = count > 1 and not self._is_calm and self._focus not in _SLOT_FOCUSES  # A link removes the schedule.
        has_link = may_link and self._chance(0.4)
        self._link = rng.choice(("after", "after", "after-today", "after-shared", "followedBy")) if has_link else ""
        while self._seconds < _SECONDS and len(self._steps) < _MAX_STEPS:
            is_focused = self._focus is not _NO_FOCUS and self._chance(0.5)
            self._add_episode(0 if is_focused else rng.randrange(count))
        self._add_version_5_steps()
        self._add_second_host()
        self._add_steps_across_runs()
        self._add_renames()
        self._add_linked_retries()
        mirror = rng.choice(OTHER_KINDS) if self._chance(0.25) else ""
        quiet = rng.choice(("", "2m", "2m"))
        return Story(self._seed, designs, tuple(self._steps), self._link, start, quiet, self._chance(0.7), mirror)

    def _add_version_5_steps(self):
        """Make retries overtake some endings, and perhaps switch the fold version just after a run has started."""
        rng = Random(f"{self._seed}/attempts")  # A separate generator keeps the rest of the story stable.
        runs = [at for at, step in enumerate(self._steps) if step.name == "run"]
        if self._is_calm or not runs:
            return
        switch = rng.choice(runs) if rng.random() < 0.15 else -1
        for at in runs if rng.random() < 0.3 else ():
            step = self._steps[at]
            is_linked = self._link and step.contract < 2
            is_plain = step.options.get("ending") in (None, "failed") and not step.options.keys() & {
                "term",
                "is_shuffled",
            }
            if at > switch and is_plain and not is_linked and rng.random() < 0.4:
                retry = rng.choice(("killed", "killed", "hung", "succeeded", "failed"))
                options = step.options | {"overtaken_s": rng.choice((3, 15, 70)), "overtaken_by": retry}
                self._steps[at] = replace(step, options=options)
        if switch >= 0:
            self._steps.insert(switch + 1, Step("switch_fold"))

    def _add_second_host(self):
        """Let a second host join a scheduled job for some slots."""
        rng = Random(f"{self._seed}/hosts")  # A separate generator keeps the rest of the story stable.
        if self._is_scheduled(0) and not self._is_calm and rng.random() < 0.4:
            endings = tuple(rng.choice(("succeeded", "failed")) for _ in range(rng.randint(2, 4)))
            self._steps.insert(rng.randrange(len(self._steps) + 1), Step("second_host", 0, {"endings": endings}))

    def _add_steps_across_runs(self):
        """Perhaps repeat a run from before a miss, let two hosts fail, or set a repeating pause."""
        rng = Random(f"{self._seed}/across")  # A separate generator keeps the rest of the story stable.
        if self._is_calm:
            return
        misses = [at for at, step in enumerate(self._steps) if step.name == "run" and "ending" in step.options]
        if misses and rng.random() < 0.3:
            at = rng.choice(misses)
            self._steps.insert(at + 1, Step("retry", self._steps[at].contract, {"is_older": True}))
        hosts = Step("both_hosts_fail", 0, {"is_excused": rng.random() < 0.5})
        pause = Step("repeating_pause", 0, {"zone": rng.choice(_PAUSE_ZONES), "is_weekly": rng.random() < 0.5})
        for step in (hosts, pause):
            if self._is_scheduled(0) and rng.random() < 0.25:
                self._steps.insert(rng.randrange(len(self._steps) + 1), step)

    def _add_renames(self):
        """Rename a series and perhaps undo that, or delete one and restore it."""
        rng = Random(f"{self._seed}/renames")  # A separate generator keeps the rest of the story stable.
        traffic = Random(f"{self._seed}/traffic during renames")
        for name, share in () if self._is_calm else (("rename", 0.25), ("delete", 0.1)):
            if rng.random() >= share:
                continue
            contract = rng.randrange(len(self._designs))
            at = rng.randint(1, len(self._steps))
            options = {"is_followed": True} if name == "rename" and rng.random() < 0.5 else {}
            during = traffic.choice(({}, {"during": "failed"}, {"during": "succeeded"})) if name == "rename" else {}
            self._steps.insert(at, Step(name, contract, options | during))
            if name == "rename" and not options and rng.random() < 0.5:
                self._steps.insert(rng.randint(at + 1, len(self._steps)), Step("undo_rename", contract, during))
            elif options:
                self._steps.insert(traffic.randint(at + 1, len(self._steps)), Step("select_new_name", contract))

    def _add_linked_retries(self):
        """Retry some failures under a new ID, after the period of a report or before their own ending has arrived."""
        rng = Random(f"{self._seed}/links")  # A separate generator keeps the rest of the story stable.
        if self._is_calm or rng.random() >= 0.7:
            return
        failures = [at for at, step in enumerate(self._steps) if step.options.get("ending") == "failed"]
        for at in reversed([at for at in failures if self._steps[at].name == "run"][:3]):
            step = self._steps[at]
            design = self._designs[step.contract]
            if design.channel != "canonical" or not design.is_repeatable:
                continue
            if "overtaken_s" in step.options:
                self._steps[at] = replace(step, options=step.options | {"has_new_id": True})
                continue
            link = rng.choice(("first", "previous"))
            endings = [rng.choice(("succeeded", "failed", "failed", "killed")) for _ in range(rng.randint(1, 2))]
            names = ("retry_after_period", "retry")
            retries = [
                Step(name, step.contract, {"ending": one, "link": link})
                for name, one in zip(names, endings, strict=False)
            ]
            self._steps[at + 1 : at + 1] = retries

    def _start(self):
        """Choose the start time. A story near a holiday or a daylight saving change gets a schedule in that zone."""
        if not self._chance(0.35):
            return "ordinary"
        starts = [name for name in STARTS if "jumps" in self._groups or not name.startswith("the day")]
        start = self._rng.choice([*starts[1:], "as winter time starts"])
        schedule = "daily" if start.startswith("the day") else self._rng.choice(("cron",) * 8 + ("calendar",))
        dialect = self._rng.choice([dialect for dialect in _DIALECTS if dialect])
        choices = {"selector": "series", "schedule": schedule, "dialect": dialect, "is_local": True, "has_pause": False}
        self._designs[0] = replace(self._designs[0], **choices)
        return start

    def _chance(self, share):
        return self._rng.random() < share

    def _design(self, may_have_twins):
        rng = self._rng
        chance = self._chance
        design = ContractDesign(
            tenant=TENANTS[chance(0.2)],
            channel=rng.choice(("canonical",) * 6 + ("exec", "ping")),
            selector=rng.choice((*["series"] * 7, "job", "job", "narrow", "narrow", "label")),
            has_twins=may_have_twins and chance(0.25),
            is_new=chance(0.15),
            is_split=chance(0.3),
            has_many_labels=chance(0.5),
            limit=rng.choice(("", "runTime", "runTime", "runTime", "latency", "deadline", "deadline")),
            limit_s=rng.choice((40, 40, 60)),
            terms=tuple(term for term in TERMS if chance(0.15)),
            settle_s=rng.choice((0, 5, 5, 30)),
            action=rng.choice(("rerun", "rerun", "rerun", "approved", "ticket")) if chance(0.35) else "",
            budget=rng.choice((1, 1, 2)),
            owner=rng.choice(("", "payments", "ingest", "analytics")),
            objective=rng.choice(("6h", "4d")) if chance(0.25) else "",
            is_grouped_by_series=chance(0.5),
            threshold=rng.choice((2, 3)) if chance(0.1) else 1,
            reminds=chance(0.15),
            forecasts=chance(0.1),
            is_routed=chance(0.1),
        )
        if chance(0.7 if design.has_twins else 0.5) and design.selector != "label":
            design = replace(design, **self._schedule(), is_local=chance(0.25), names_slot=chance(0.4))
            design = replace(design, has_pause=chance(0.15), dialect=rng.choice(_DIALECTS))
        if design.schedule == "daily" and chance(0.7):
            design = replace(design, limit="finishBy")
        elif design.schedule == "cron" and chance(0.12):
            design = replace(design, limit="deadline", reports_end=True)
        calm = {"has_many_labels": False, "objective": "", "action": "", "names_slot": False}
        return replace(design, **calm) if self._is_calm else design

    def _schedule(self):
        rng = self._rng
        minutes = rng.choice((1, 1, 2))
        return {"schedule": rng.choice(_SCHEDULES), "period_minutes": minutes, "grace_s": rng.choice((20, 25))}

    def _add(self, name, contract, cost_s=5, **options):
        """Add a step, omitting the options that have a false value."""
        self._steps.append(Step(name, contract, {key: value for key, value in options.items() if value}))
        self._seconds += cost_s

    def _add_episode(self, contract):
        """Add a run, the operators' reaction to it, and perhaps an unrelated step."""
        is_miss = self._add_run(contract)
        if is_miss and self._chance(0.25):  # A success elsewhere must not count as a recovery.
            self._add("wait", contract, 12, seconds=12)
            self._add_run(contract, member="host" if self._designs[contract].is_split else "staging")
        if self._chance(0.7 if is_miss or "edits" in self._focus.groups else 0.3):
            self._add_one_of(contract, _REACTION_GROUPS if is_miss else ("further attempts", "edits"))
        if contract == 0 and self._focus.step and self._chance(0.5):
            self._add_slot_step(contract)
        if self._chance(0.4):
            self._add_one_of(self._rng.randrange(len(self._designs)), _UNRELATED_GROUPS)
        if not self._is_scheduled(contract) or self._chance(0.2):
            seconds = self._rng.choice((10, 10, 10, 20, 45, 80))
            self._add("wait", contract, seconds, seconds=seconds)

    def _add_slot_step(self, contract):
        if self._focus.step == "extra_run":
            self._add("extra_run", contract, 20, ending=self._rng.choice(("", "", "failed", "killed")))
        elif "restarts" in self._groups:
            self._add("restart_in_interval", contract, 200)

    def _add_one_of(self, contract, groups):
        if groups := [group for group in groups if group in self._groups]:
            weights = [4 if group in self._focus.groups else 1 for group in groups]
            (group,) = self._rng.choices(groups, weights)
            getattr(self, f"_add_{group.replace(' ', '_')}")(contract)

    def _is_scheduled(self, contract):
        is_linked = self._link and contract < 2 and (self._link, contract) != ("followedBy", 0)
        return self._designs[contract].schedule not in ("", "daily") and not is_linked

    def _add_run(self, contract, **chosen):
        """Add a run, and return whether it is meant to miss."""
        rng = self._rng
        design = self._designs[contract]
        options = chosen or self._draw_scenario(contract)
        if design.action and self._chance(0.6):
            endings = ("succeeded", "failed", *(("killed", "hung") if "hangs" in self._groups else ()))
            options["reruns"] = tuple(rng.choice(endings) for _ in range(design.budget))
        options["phases"] = tuple(rng.sample(OPEN_PHASES, rng.randint(1, 4))) if self._chance(0.25) else ()
        options["is_queued"] = self._chance(0.15)
        options["is_retried"] = self._chance(0.12)
        options["is_shuffled"] = "late reports" in self._groups and self._chance(0.25)
        options["is_twin"] = design.has_twins and self._chance(0.5)
        if options.get("ending") == "failed" and "tracebacks" in self._groups:
            options["has_traceback"] = design.channel == "canonical" or not self._is_calm
        if not chosen and "member" not in options and self._chance(0.3 if design.is_split else 0.15):
            options["member"] = rng.choice(("host", "host", "host", "staging")) if design.is_split else "staging"
        if contract == 1 and self._link.startswith("after"):
            endings = ("succeeded", "failed", "failed", "killed", "just inside", "just outside")
            hangs = ("hung", "ends later", "reports again") if "hangs" in self._groups else ()
            options["upstream"] = rng.choice((*endings, *hangs))
            options["has_gap"] = bool(self._groups & _FAULT_GROUPS) and self._chance(0.4)
            self._seconds += 30
        if self._is_calm and design.schedule:
            options.pop("member", None)
        is_waiting = self._is_scheduled(contract) and "member" not in options
        self._add("run", contract, 45 * design.period_minutes if is_waiting else 2, **options)
        if options.get("ending") == "hung" and self._is_scheduled(contract) and self._chance(0.6):
            self._add_run(contract, ending="absent")
        if options.get("ending") == "absent" and "restarts" in self._groups and self._chance(0.5):
            self._add("outage", contract, 35, seconds=70)  # The slot is then judged from what was stored.
        if design.action == "approved" and self._chance(0.7):
            self._add("decide", contract, 25, is_rejected=self._chance(0.3), through=self._draw_interface())
        return "ending" in options or options.get("is_outside") or "upstream" in options

    def _draw_scenario(self, contract):
        rng = self._rng
        design = self._designs[contract]
        terms = [term for term in design.terms if term != "skipped"] + ["time"] * (3 if design.limit else 0)
        terms += ["missing metric"] if "metrics" in terms else []
        terms += ["relative minimum"] if "relative" in terms else []
        terms += (["behind"] * 3 if design.has_long_grace else ["grace", "grace", "early"]) if design.schedule else []
        terms += ["follow-up"] * 3 if (self._link, contract) == ("followedBy", 0) else []
        weights = {
            "healthy": 2 if self._is_scheduled(contract) else 5,
            "bad ending": 4,
            "edge": 5 if terms else 0,
            "absent": 2 if design.schedule else 0,
            "hung": 2 if "hangs" in self._groups else 0,
        }
        for name in self._focus.scenarios if contract == 0 else ():
            weights[name] *= 4
        (kind,) = rng.choices(list(weights), list(weights.values()))
        if kind == "edge":
            term = rng.choice(terms)
            return {"term": term, "is_outside": term not in ("early", "behind") and self._chance(0.5)}
        if kind == "hung":
            afterwards = rng.choice(("succeeded", "failed", *OPEN_PHASES)) if self._chance(0.6) else ""
            return {"ending": "hung", "afterwards": afterwards}
        return {"healthy": {}, "absent": {"ending": "absent"}}.get(kind, {"ending": rng.choice(_BAD_ENDINGS)})

    def _draw_interface(self):
        return self._rng.choice(("", "command"))

    def _add_further_attempts(self, contract):
        ending = self._rng.choice(("", "", "failed", "killed", "hung"))
        if self._chance(0.6):
            self._add("retry", contract, 35, ending=ending, is_slow=self._chance(0.4))
        else:
            self._add("rerun", contract, 35, ending=ending)

    def _add_edits(self, contract):
        rng = self._rng
        design = self._designs[contract]
        options = [
            {"owner": rng.choice(("", "payments", "ingest"))},
            {"limit_s": 100 - design.limit_s},
            {"terms": tuple(sorted({*design.terms} ^ {"metrics"}))},
            {"objective": "" if design.objective else "4d"},
            {"is_grouped_by_series": not design.is_grouped_by_series},
            {"schedule": ""} if design.schedule else self._schedule(),
        ]
        if design.schedule:
            grace_s = (240 if design.has_long_grace else 45) - design.grace_s
            options += [self._schedule(), {"grace_s": grace_s}, {"has_pause": not design.has_pause}]
            options += [{"period_minutes": abs(3 - design.period_minutes)}] * 3
        changes = rng.choice(options)
        if design.period_minutes > 1 and self._chance(0.6):  # The edit then falls just after a minute without a slot.
            self._add("wait", contract, 60, seconds=60)
        if self._chance(0.12):
            self._add("roll_out", contract, 35, is_aborted=self._chance(0.4), through=self._draw_interface())
            return
        self._designs[contract] = replace(design, **changes)
        self._steps.append(
            Step("edit", contract, changes | {"through": rng.choice(("dashboard", "contracts", "folders"))})
        )
        self._seconds += 15

    def _add_removals(self, contract):
        if self._chance(0.6):  # The latest miss has then opened its alert.
            self._add("wait", contract, 45, seconds=45)
        self._add("remove", contract, 15)
        if self._chance(0.4):
            self._add_run(contract)
        seconds = self._rng.choice((20, 100, 130))
        self._add("wait", contract, seconds, seconds=seconds)
        if self._chance(0.8):
            self._add("apply", contract, 15)

    def _add_silences(self, contract):
        if self._chance(0.2):
            self._add("unsilence", contract, through=self._draw_interface())
            return
        scope = self._rng.choice(("", "", "", "series", "series", "series", "owner", "alert"))
        self._add(
            "silence", contract, scope=scope, minutes=self._rng.choice((2, 4, 10)), through=self._draw_interface()
        )
        for other in range(len(self._designs)):
            if self._chance(0.7):
                self._add_run(other, ending="failed")

    def _add_excuses(self, contract):
        self._add("excuse", contract, 35)
        if self._chance(0.2):
            self._add("withdraw_excuse", contract)
        elif "jumps" in self._groups or (self._chance(0.3) and self._groups & _FAULT_GROUPS):
            self._add("reuse_key", contract, 60)

    def _add_alerts(self, contract):
        if self._chance(0.5):
            self._add("close_alert", contract, 40, through=self._draw_interface())
        else:
            self._add("acknowledge", contract, 30, is_withdrawn=self._chance(0.3))

    def _add_series(self, contract):
        name = self._rng.choice(("set_owner", "set_owner", "pause", "pause", "retire", "resume"))
        if self._link == "after-shared" and self._chance(0.7):
            name = self._rng.choice(("unshare", "unshare", "share"))
        options = {"set_owner": {"owner": self._rng.choice(("", "payments", "treasury"))}}.get(name, {})
        self._add(name, contract, 15, **options)
        if name in ("pause", "retire") and self._chance(0.6):
            self._add("wait", contract, 70, seconds=70)
            self._add("resume", contract, 10)

    def _add_runs(self, contract):
        name = self._rng.choice(("close_run", "quarantine", "quarantine", "redact", "read_report"))
        if name == "close_run" and "hangs" in self._groups:
            self._add_run(contract, ending="hung")
        self._add(name, contract, 20, is_undone=name == "redact" and self._chance(0.5))

    def _add_actions(self, contract):
        self._add("pause_actions", contract, seconds=self._rng.choice((40, 150)))
        self._add_run(contract, ending="failed")

    def _add_receivers(self, contract):
        wants = self._rng.choice(("", "", "owner", "contracts", "misses", "budgets", "nothing", "nothing", "test"))
        self._add("try_receiver" if wants == "test" else "set_receiver", contract, 10, wants=wants != "test" and wants)

    def _add_restarts(self, contract):
        kind, target = self._rng.choice(_FAULTS)
        seconds = self._rng.choice((2, 2, 2, 20, 20, 20, 70, 70, 70, 320))
        self._add("outage", contract, seconds // 2, kind=kind, target=target, seconds=seconds)

    def _add_receiver_outages(self, contract):
        kind = self._rng.choice(("receiver-503", "receiver-503", "lost-response"))
        self._add("outage", contract, 20, kind=kind, seconds=self._rng.choice((30, 90, 200)))
        self._add_run(contract, ending="failed")
        if self._chance(0.6):
            self._add("wait", contract, 20)
            self._add_run(contract, ending="failed", member="staging")

    def _add_jumps(self, contract):
        if self._chance(0.3):
            self._add("read_report", contract)
        self._add("jump", contract, 100, days=self._rng.choice((1, 1, 2, 8, 8, 31)))
        if self._chance(0.5):
            self._add("reuse_key", contract, 20, is_oldest=True)


_REACTION_GROUPS = ("further attempts", "further attempts", "edits", "removals", "excuses", "excuses", "alerts", "runs")
_REACTION_GROUPS += ("series", "restarts")
_UNRELATED_GROUPS = ("edits", "removals", "silences", "silences", "series", "actions", "receivers", "restarts", "jumps")
_UNRELATED_GROUPS += ("silences", "receiver outages")
