"""Steps in which an operator handles alerts and changes receivers."""

from __future__ import annotations

from math import inf

from promises.model import AlertOperation, Dismissal, Silence
from promises.receivers import MISS_OUTCOMES, Receiver

_FILTERS = {
    "all": {},
    "owner": {"owner": "payments"},
    "contracts": {"team": "data"},
    "misses": {"causes": MISS_OUTCOMES},
    "budgets": {"causes": ("BUDGET", "APPROVAL")},
}


def silence(player, contract, scope="contract", minutes=3, through="dashboard"):
    """Add a silence. `scope` is contract, series, owner or alert."""
    yield from player.wait_for_site()
    alert = (yield from _open_alert(player, contract)) if scope == "alert" else {"id": ""}
    if alert is None or (scope == "series" and not contract.jobs[0].series.is_named):
        return False
    values = {
        "contract": contract.name,
        "series": contract.jobs[0].series.name,
        "owner": "payments",
        "alert": alert["id"],
    }
    request_body = {
        "tenant": contract.tenant,
        "reason": "Maintenance.",
        scope.replace("owner", "series_owner"): values[scope],
    }
    known = {one["id"] for one in (yield from player.get("silences"))}
    now = player.now
    if through == "dashboard":
        is_added = player.try_request("POST", "silences", request_body | {"minutes": minutes})
    else:
        times = {"begins": round(now * 1_000), "ends": round((now + 60 * minutes) * 1_000)}
        stored = {"contract": "*", "owner": "operator", **request_body, **times}
        is_added = player.try_request("POST", "operations/alerts/silence", {"silence": stored})
    if not is_added:
        return False
    player.company.silences.append(Silence(contract.tenant, now, now + 60 * minutes, **{scope: values[scope]}))
    yield player.now + 5
    added = [one["id"] for one in (yield from player.get("silences")) if one["id"] not in known]
    player.silence_ids += [(ident, player.company.silences[-1]) for ident in added]
    return True


def unsilence(player, contract, through="dashboard"):
    yield from player.wait_for_site()
    active = [(ident, one) for ident, one in player.silence_ids if one.end > player.now + 5]
    if not active:
        return False
    ident, latest = active[-1]
    if through == "dashboard":
        yield from player.call("DELETE", f"silences/{ident}", "*")
    else:
        yield from player.post("operations/alerts/unsilence", {"silence": ident})
    latest.end = player.now
    return True


def acknowledge(player, contract, is_withdrawn=False):
    if (alert := (yield from _open_alert(player, contract))) is None:
        return False
    path = f"job-alerts/{alert['id']}/acknowledgement"
    if is_withdrawn:
        is_acknowledged = player.try_request("PUT", path, {})
    else:
        is_acknowledged = player.try_request("POST", "operations/alerts/acknowledge", {"alert": alert["id"]})
    if not is_acknowledged:
        return False
    player.company.alert_operations.append(AlertOperation(player.now, "acknowledge", alert["id"]))
    if is_withdrawn:
        yield player.now + 15
        if player.is_site_up() and player.try_request("DELETE", path):
            player.company.alert_operations.append(AlertOperation(player.now, "withdraw", alert["id"]))
    return True


def close_alert(player, contract, through="dashboard"):
    """Close an alert. The company cannot know which misses joined it, so any related miss may be dismissed."""
    if (alert := (yield from _open_alert(player, contract))) is None:
        return False
    if through == "dashboard":
        is_closed = player.try_request("POST", f"job-alerts/{alert['id']}/close", {})
    else:
        is_closed = player.try_request("POST", "operations/alerts/close", {"alert": alert["id"]})
    if not is_closed:
        return False
    player.company.alert_operations.append(AlertOperation(player.now, "close", alert["id"]))
    yield player.now + 10
    sent = [one for one in player.seen.notifications if one.data["alert"] == alert["id"]]
    sent = [one for one in sent if one.type != "opened" or one.at <= player.now - 10]  # A later miss opens it again.
    named = {player.company.run_of(job["job"], job.get("series"), one.at) for one in sent for job in one.jobs}
    related = [one for one in player.contracts if one is contract or (one.role and contract.role)]
    for run in (run for one in related for job in one.jobs for run in job.runs):
        run.dismissals.append(Dismissal(player.now - 10, "closed alert", is_certain=run in named and not run.exemption))
    return True


def set_receiver(player, contract, wants="all"):
    """Add the receiver `team` or change its filters. Remove it if `wants` is "nothing"."""
    yield from player.wait_for_site()
    receivers = player.company.receivers
    current = [receiver for receiver in receivers if receiver.name == "team" and receiver.until == inf]
    if not current and wants == "nothing":
        return False
    for receiver in current:
        receiver.until = player.now
    if wants != "nothing":
        receivers.append(Receiver("team", since=player.now, **_FILTERS[wants]))
    player.finality.reload(["team"])
    yield player.now + 10
    return True


def try_receiver(player, contract):
    """Send a test alert. It is not about the company's jobs, so it is hidden from the judge."""
    yield from player.wait_for_site()
    known = len(player.seen.notifications)
    is_sent = player.try_request("POST", "receivers/test", {"receiver": contract.tenant})
    del player.seen.notifications[known:]
    return is_sent


def read_report(player, contract):
    """Read the report on the story so far. The judge compares it with the same report at the end."""
    yield from player.wait_for_site()
    yield from player.observer.read_past_report(player.now)


def _open_alert(player, contract):
    """Wait up to a minute for an open, delivered alert about the contract's misses. Return it, or None."""
    until = player.now + (60 if any(job.runs for job in contract.jobs) else 0)
    while True:
        yield from player.wait_for_site()
        alerts = yield from player.get("job-alerts", contract.tenant)
        last_types = {one.data["alert"]: one.type for one in player.seen.notifications}
        own = [one for one in alerts if one["contract"] == contract.name and one["cause"] in MISS_OUTCOMES]
        found = [one for one in own if last_types.get(one["id"], "resolved") != "resolved"]
        if found or player.now >= until:
            return next(iter(found), None)
        yield player.now + 10


STEPS = (silence, unsilence, acknowledge, close_alert, set_receiver, try_receiver, read_report)
