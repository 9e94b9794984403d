"""Makes a site that a failover has replaced the standby of its successor."""

from __future__ import annotations

from finality.core.errors import DependencyError, FinalityError
from finality.core.interfaces import ActiveSite
from finality.core.records import FORCED
from finality.features.failover.standby_check import replaced_in
from finality.kafka.send_command import read_control
from finality.runtime.service_log import SERVICE_LOG
from finality.site.audit.actor import acting_as
from finality.site.fork.query_sites import epoch_record
from finality.site.fork.report import takeover_of
from finality.site.open_site import OpenSite, open_site
from finality.site.takeover.epoch_command import order
from finality.site.takeover.failback import Step, step_of, told
from finality.site.takeover.failback_steps import FailbackSteps


def rejoin(site: OpenSite, active: ActiveSite) -> str:
    """Take the next step, and return what the site is waiting for, or "" if it needs no new topics.

    Raises `DependencyError` while a site is unreachable.
    """
    successor = open_site(site.context, active.site, active.generation)
    control = read_control(successor.kafka, successor.names)
    epoch = replaced_in(site, control)
    if not epoch or control.leads != active:
        return ""
    if control.is_forced:
        record = epoch_record(successor, takeover_of(site.genesis_value, control.commands))
        with acting_as(f"site {site.name}"):
            order(site, active, (dict(record.headers).get(FORCED) or b"").decode(errors="replace"))
    if epoch not in control.recoveries:
        return f"{active.site} has not recovered its stranded events; check ingest there, and see 'finality site fork'"
    try:
        steps = FailbackSteps(site.context, site.name, 0, lambda target: None)
        view = steps.look()
        if step_of(view) is Step.STOP:
            return told(view)
        if step_of(view) is Step.CREATE:
            steps.create(view.target)
            text = f"{site.name} becomes the standby, with topics of generation {view.target.generation}"
            SERVICE_LOG.event("rejoined", text, generation=view.target.generation)
    except DependencyError:
        raise
    except FinalityError as error:
        return (
            f"it could not create its new topics; follow 'Permissions for new topics' in docs/recover/SITES.md, and "
            f"run 'finality site failback --prepare --to {site.name}' ({error})"
        )
    return ""
