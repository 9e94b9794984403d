"""Implements the queries and actions of `failback.py` against real sites."""

from __future__ import annotations

from collections.abc import Callable
from math import inf
from time import monotonic, sleep

from finality.core.errors import DependencyError, IntegrityFault, UsageError
from finality.core.log.accept_input import Home
from finality.core.log.control_topic import ControlLog
from finality.core.log.genesis import Voters
from finality.core.names import Names
from finality.kafka.load_state import plain_tails
from finality.kafka.send_command import read_control
from finality.kafka.setup.cluster_topics import KafkaSite
from finality.kafka.setup.generations import create_generation
from finality.settings import Context
from finality.site.fork.query_sites import fork_of, newest_control, was_planned
from finality.site.fork.report import Progress, Takeover, open_records, takeover_of
from finality.site.open_site import KnownSites, OpenSite
from finality.site.replication_lag import lag_of
from finality.site.status import rows_of, tips_of
from finality.site.takeover.failback import View, left_by

_LOOK_S = 1.0
_SYNC_S = 5.0  # A projector commits offsets for the synchronized groups about every two seconds.


def site_to_prepare(context: Context) -> str:
    """Return the site that a failover to the originally active one has left without a role, or else ""."""
    known, control = newest_control(context, KnownSites(context))
    if not control.is_forced:
        return ""
    sides = takeover_of(known.genesis_value, control.commands).sides
    return sides.old.site if sides.new.site == known.genesis.site and sides.old.site in context.sites else ""


class FailbackSteps:
    """Performs the queries and actions of a failback to `site`, which defaults to the originally active site.

    `wait_s` is how long to wait for operators and services. `take_over` performs the switchover. Without `creates`, an
    administrator must create the topics.
    """

    def __init__(
        self,
        context: Context,
        site: str,
        wait_s: float,
        take_over: Callable[[Home], None],
        *,
        creates: bool = True,
        progress: Progress = lambda done, total: None,
    ) -> None:
        self._context = context
        self._deadline = monotonic() + wait_s
        self._take_over = take_over
        self._creates = creates
        self._progress = progress
        self._sites = KnownSites(context)
        first, _ = newest_control(context, self._sites)
        self._site = site or first.genesis.site
        self._partitions = first.genesis.partitions
        context.site(self._site)
        self._is_planned: bool | None = None
        self._owed: int | None = -1  # This means that it has not been queried yet.
        self._due: dict[int, dict[str, int]] = {}
        self._published_at_s = inf

    def look(self) -> View:
        """Query the state of both sites. Raises `DependencyError` if one of them is unreachable."""
        known, control = newest_control(self._context, self._sites)
        left = left_by(known.genesis_value, control.commands, self._site)
        leads = control.active
        old = left.sides.old
        assert leads is not None
        target = self._sites.open(self._site)
        if leads.site == self._site:
            return View(leads, leads, leads.generation, is_led=_is_led(target, control))
        self._ask_fork(left)
        view = View(leads, old if self._is_planned else Home(old.site, old.generation + 1), target.names.generation)
        active = self._sites.open(*leads)
        rule = tips_of(active)[0].voters_of(self._site)
        if rule is None:
            raise UsageError(
                f"site {self._site!r} is not part of the installation; run 'finality site add {self._site}'"
            )
        if view.has < view.target.generation:
            return view._replace(running=_living(self._sites.open(*old), rule))
        living = _living(target, rule)
        silent = tuple([voter for voter in rule.voters if voter not in living])
        behind, age_ms = _behind(active, target)
        view = view._replace(
            behind=behind, age_ms=age_ms, voters=rule.voters, silent=silent, quorum=rule.quorum, owed=self._owed
        )
        return view._replace(is_published=self._is_ready_for_groups(active, target))

    def create(self, target: Home) -> list[str]:
        """Create the target's topics of a new generation, and return the names of those that were missing."""
        settings = self._sites.open(*target).kafka
        names = Names.of(self._context.namespace, target.generation)
        leads = newest_control(self._context, self._sites)[1].active
        assert leads is not None
        active = self._sites.open(*leads)
        place = KafkaSite(settings, names, creates=self._creates)
        return create_generation(place, self._partitions, active=KafkaSite(active.kafka, active.names))

    def take_over(self, target: Home) -> None:
        """Switch over to the target site, and return when it is active."""
        self._take_over(target)

    def wait(self) -> bool:
        """Pause briefly before the next query. Return False once the timeout has passed."""
        if monotonic() > self._deadline:
            return False
        sleep(_LOOK_S)
        return True

    def _is_ready_for_groups(self, active: OpenSite, target: OpenSite) -> bool:
        """Whether synchronized groups have their place at the target, so that they would not read its topics again.

        The target must have published what the active site had at the first look, and have had time to commit offsets.
        """
        outputs = self._context.outputs
        if not outputs.sync_groups:
            return True
        if self._published_at_s == inf:
            partitions = range(self._partitions)
            self._due = self._due or plain_tails(active.kafka, active.names, partitions, outputs.topics)
            tails = plain_tails(target.kafka, target.names, partitions, outputs.topics)
            if all(tails[one][kind] >= index for one, due in self._due.items() for kind, index in due.items()):
                self._published_at_s = monotonic()
        return monotonic() - self._published_at_s >= _SYNC_S

    def _ask_fork(self, left: Takeover) -> None:
        """Find out whether the site was left in a switchover, and how many records are unrecovered.

        The count is refreshed until it is zero. It becomes None if retention has deleted the records, which is then
        reported to the operator.
        """
        if self._is_planned is None:
            self._is_planned = was_planned(self._context, left, self._sites)
        if self._owed in (0, None):
            return
        try:
            report, trouble = fork_of(
                self._context, left.epoch, progress=self._progress, sites=self._sites, needs_old_topics=True
            )
        except IntegrityFault as error:
            if error.name != "RETENTION_OVERTOOK":
                raise
            self._owed = None
            return
        if trouble:
            raise DependencyError(f"{self._site} cannot become active again yet: {trouble}")
        self._owed, _ = open_records(report)  # Operators decide whether the old site's commands still apply.


def _is_led(site: OpenSite, newest: ControlLog) -> bool:
    """Whether the takeover is complete: the site's control topic has the epoch, and so does every log partition."""
    epoch, _ = newest.last
    own, _ = read_control(site.kafka, site.names).last
    return own == epoch and all((tip.epoch, tip.active) == (epoch, site.home) for tip in tips_of(site).values())


def _living(site: OpenSite, rule: Voters) -> tuple[str, ...]:
    """Return the voters that are running on this generation of the site's topics."""
    troubles: list[str] = []
    views, lives = rows_of(site, rule.voters, troubles)
    if not views:
        raise DependencyError(troubles[0] if troubles else f"the vote store (Redis) of {site.name} does not respond")
    return tuple([voter for voter in rule.voters if voter in lives])


def _behind(active: OpenSite, target: OpenSite) -> tuple[int | None, int]:
    """Return the largest replication lag, in records and ms. The count is None if a partition has no copy."""
    rows = lag_of(active, target)
    missing = [row["records"] if row["place"] or row["records"] == 0 else None for row in rows]
    age_ms = max((row["age_ms"] for row in rows), default=0)
    if any(count is None for count in missing):
        return None, age_ms
    return max((count for count in missing if count is not None), default=0), age_ms
