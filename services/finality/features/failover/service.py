"""Runs the failover's work in a voter's process, beside the voter and whatever the role of its site is.

There are three threads, so that nothing delays a renewal, and a lost site does not delay its own replacement.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from finality.core.alerts import REJOIN_BLOCKED, STANDBY_MISSING, TASK_FAILED
from finality.core.errors import FinalityError
from finality.core.interfaces import ActiveSite
from finality.features.failover.keeper import Keeper
from finality.features.failover.promotion import Promotion
from finality.features.failover.recovery import RecoveryWatch
from finality.features.failover.rejoin import rejoin
from finality.features.failover.standby_check import standby_problem
from finality.features.failover.write_probe import InputEnds, WriteProbe
from finality.host.active_site import ActiveSiteCheck, Epoch
from finality.host.shared_resources import Shared
from finality.kafka.send_command import read_control
from finality.runtime.failure_alerts import FAILURES, describe_error
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.task_thread import repeat
from finality.site.open_site import OpenSite, open_site
from finality.site.status import tips_of

_STEP_S = 0.1
_UPKEEP_S = 3.0
_STANDBY_S = 20.0  # between two checks of a standby, unless its alert is open
_PATIENCE_S = 60.0  # A restart, a takeover or a rejoin is reported only if it takes longer.
_HANDOVER_S = 30.0  # A switchover that takes longer is followed less closely.
_FAREWELL_S = 1.5


class FailoverService:
    """The threads of one process. They wait for `has_started`, because a new installation has no topics before that.

    `turn` is the voter's place among the site's voters. Only the process of its first slot (`is_first`) does more than
    to renew the lease. `is_stopping` returns whether the process is stopping in an orderly way.
    """

    def __init__(
        self,
        shared: Shared,
        voter: str,
        turn: int,
        is_first: bool,
        has_started: Callable[[], bool],
        is_stopping: Callable[[], bool],
    ) -> None:
        self._shared = shared
        self._site = shared.site
        self._is_first = is_first
        self._has_started = has_started
        self._is_stopping = is_stopping
        self._keeper = Keeper(shared.context, shared.site, voter, is_stopping)
        self._probe = WriteProbe(shared.site)
        self._promotion = Promotion(shared.site, voter, self._open, self._keeper)
        self._recovery = RecoveryWatch(turn)
        self._check: ActiveSiteCheck | None = None
        self._was_backed = False
        self._troubled_since_s: dict[tuple[str, str], float] = {}
        self._standby_at_s = 0.0
        self._log_at_s = 0.0
        self._handover: tuple[int, float] = (0, 0.0)  # an epoch, and when this process learned of it
        self._settled_in: ActiveSite | None = None  # the epoch in which this site needs no new topics
        tasks = {"lease": (self._renew, _STEP_S), "takeover": (self._follow, _STEP_S)}
        tasks = tasks if shared.context.failover.is_on else {}
        tasks |= {"upkeep": (self._keep_up, _UPKEEP_S)} if is_first else {}
        self._ends = [
            repeat(partial(self._run, name, task), every_s, f"failover {name}")
            for name, (task, every_s) in tasks.items()
        ]

    def close(self) -> None:
        """End the threads. After an orderly stop, wait briefly until the parties know of it."""
        for end in self._ends:
            end.set()
        watch = self._check.backing if self._check is not None else None
        if watch is None or not self._is_stopping():
            return
        watch.hurry()
        deadline_s = time.monotonic() + _FAREWELL_S
        while time.monotonic() < deadline_s and any(
            row.asked_s is not None and row.grant.holder == self._site and not row.grant.stopped_until_ms
            for row in watch.sights.values()
        ):
            time.sleep(_STEP_S)

    def _run(self, name: str, task: Callable[[ActiveSiteCheck, Epoch], None]) -> None:
        try:
            if self._has_started() and not self._is_stopping():
                self._check = check = self._shared.active_site()  # A reload may have replaced it.
                if (epoch := check.epoch()) is not None:
                    task(check, epoch)
        except FinalityError:
            return  # A site is unreachable or being set up. Its own alerts report that, and the next step retries.
        except Exception as error:
            text = f"the voter's task failover-{name} is failing and will be retried: {describe_error(error)}"
            FAILURES.report(TASK_FAILED, f"failover-{name}", text, _PATIENCE_S)

    def _open(self) -> OpenSite:
        return open_site(self._shared.context, self._site)

    def _renew(self, check: ActiveSiteCheck, epoch: Epoch) -> None:
        assert check.backing is not None
        check.backing.writer = self._keeper.write
        has_written = self._probe.has_written(self._shared.context)
        if self._keeper.observe(epoch, has_written, self._shared.singleton(InputEnds).recent()):
            check.backing.hurry()
        is_backed = check.is_backed()
        if is_backed and not self._was_backed:
            SERVICE_LOG.event("backed", f"{self._site} is backed, so it may publish, notify and start actions")
        elif self._was_backed and not is_backed and epoch.active.site == self._site:
            text = f"{self._site} is no longer backed, so it publishes nothing, sends no job alert and starts no action"
            SERVICE_LOG.event("not_backed", text, "warning")
        self._was_backed = is_backed

    def _follow(self, check: ActiveSiteCheck, epoch: Epoch) -> None:
        """Tell the keeper how far a switchover has got, or take over from a lost site."""
        assert check.backing is not None
        now_s = time.monotonic()
        if self._handover[0] != epoch.active.epoch:
            self._handover = (epoch.active.epoch, now_s)
        if epoch.active.epoch == 1 or epoch.is_forced:
            self._keeper.log = epoch.active
        elif self._keeper.log != epoch.active and now_s >= self._log_at_s:
            self._log_at_s = now_s + (_UPKEEP_S if now_s - self._handover[1] > _HANDOVER_S else 0.0)
            tip = min(tips_of(self._open()).values(), key=lambda row: row.epoch)
            self._keeper.log = ActiveSite(tip.epoch, *tip.active)
        if self._is_first:
            self._promotion.step(check.backing, epoch.active)

    def _keep_up(self, check: ActiveSiteCheck, epoch: Epoch) -> None:
        context = self._shared.context
        standbys = [name for name, row in context.sites.items() if name != self._site and row.fed_by == "copier"]
        if epoch.active.site != self._site:
            for name in standbys:
                self._report(STANDBY_MISSING, name, "")
            if context.failover.is_on and epoch.active.epoch > 1 and self._settled_in != epoch.active:
                awaited = rejoin(self._open(), epoch.active)
                self._settled_in = None if awaited else epoch.active
                text = awaited and f"{self._site} cannot become the standby, because {awaited}"
                self._report(REJOIN_BLOCKED, self._site, text)
            return
        self._report(REJOIN_BLOCKED, self._site, "")
        is_due = time.monotonic() >= self._standby_at_s or any(
            row.name == STANDBY_MISSING for row in FAILURES.current()
        )
        if not (is_due or self._recovery.is_pending(epoch)):
            return
        site = self._open()
        control = read_control(site.kafka, site.names)
        with suppress(FinalityError):
            self._recovery.step(site, control)
        for name in standbys if is_due else ():
            self._standby_at_s = time.monotonic() + _STANDBY_S
            problem = standby_problem(site, control, name)
            if not problem and check.backing is not None and (trouble := check.backing.troubles[name]):
                problem = f"its Redis cannot be used: {trouble}"
            text = problem and f"{self._site} has no working standby, and {name} could not take over: {problem}"
            self._report(STANDBY_MISSING, name, text)

    def _report(self, name: str, subject: str, text: str) -> None:
        """Raise a system alert once its problem has lasted, and end it with an empty text."""
        if not text:
            self._troubled_since_s.pop((name, subject), None)
            FAILURES.resolve(name, subject)
        elif time.monotonic() - self._troubled_since_s.setdefault((name, subject), time.monotonic()) >= _PATIENCE_S:
            FAILURES.report(name, subject, text)
