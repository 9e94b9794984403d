"""One import with 30 dependants in three teams, in two levels. Each has a schedule and an error budget."""

from support.across_runs.dependent_runs import MINUTE, SECOND, contract
from support.across_runs.watched_site import HOUR, MIDNIGHT, WatchedSite

TEAMS = ("webhook", "a", "b")
FINAL_PHASES = {f"{team}-{number}": ("FAILED", "SKIPPED", "")[number % 3] for team in TEAMS for number in range(10)}


def _contract(name, minute, team, upstream=""):
    spec = {
        "settle": "none",
        "expect": {"cron": f"{minute} 2,3 * * *", "grace": "5m"},
        "objective": {"met": "96%"},
        "alerts": {"routes": [{"labels": {}, "receivers": [team]}]},
    }
    return contract(name, spec | ({"after": [{"series": upstream, "within": "30m"}]} if upstream else {}))


def _level(name):
    return 1 if name[-1] < "3" else 2


class PipelineDay(WatchedSite):
    def __init__(self, folder, monkeypatch):
        contracts = [_contract("import", 0, "webhook")]
        for name in FINAL_PHASES:
            upstream = "import" if _level(name) == 1 else f"a-{int(name[-1]) // 4}"
            contracts.append(_contract(name, 2 * _level(name), name[:-2], upstream))
        super().__init__(folder, monkeypatch, contracts)

    def bad_morning(self):
        """The import fails at 02:00. Its dependants fail, are skipped or never start. This returns at 02:59."""
        for name in ("import", *sorted(FINAL_PHASES, key=_level)):  # Every series has run before.
            self.run(name)
        self._morning(2, {"import": "FAILED", **FINAL_PHASES}, 55)

    def good_morning(self):
        self._morning(3, dict.fromkeys(("import", *FINAL_PHASES), "SUCCEEDED"), 2)

    def _morning(self, hour, fates, minutes):
        self.until(MIDNIGHT + hour * HOUR)
        for level in range(3):
            names = [name for name in fates if fates[name] and (name != "import") * _level(name) == level]
            for event in [self.start(name) for name in names]:
                ending = {"phase": fates[event["name"]], "at": str(self.time + SECOND), "end": str(self.time + SECOND)}
                self.event(event | ending | ({"message": "disk full"} if ending["phase"] == "FAILED" else {}))
            self._live(2 if level < 2 else minutes)

    def _live(self, minutes):
        for _ in range(2 * minutes):
            self.wait(MINUTE // 2)
            self.budgets.watch(self._contracts)
            self.budgets.step()
            self.case.run(5_000)
