"""Promise 3: each receipt gives the correct reason why a receiver was or was not notified of a miss."""

from __future__ import annotations

from math import inf

from promises.exemptions import exempt
from promises.judge.evidence import MINUTE, Violation

_KEPT_S = 7 * 86_400  # A receipt is kept for this long after its miss is over.


def receipts_are_correct(judge):
    for key, receipts in judge.seen.receipts.items():
        run = judge.run_of(key)
        miss = judge.truth[run].misses[-1] if run is not None and judge.truth[run].misses else None
        if miss is None or not miss.is_certain or judge.deadline_for(miss, 2 * MINUTE) >= judge.seen.until:
            continue
        for receipt in receipts:
            if not _is_correct(judge, miss, receipt):
                detail = f"{receipt['receiver']}: {receipt['text']}"
                yield Violation(3, f"false receipt {receipt['state']}", run, judge.seen.until, detail)


def _is_correct(judge, miss, receipt):
    company = judge.company
    run = miss.run
    name = receipt["receiver"]
    settings = [receiver for receiver in company.receivers if receiver.name == name]
    is_changed = any(receiver.since > run.due or receiver.until < inf for receiver in settings)
    match receipt["state"]:
        case "sent" | "merged":
            sent = [one.data["alert"] for one in judge.seen.notifications if one.receiver == name]
            return receipt["alert"] in sent or any(message.receiver == name for message in judge.seen.messages)
        case "pending":
            recent = [*(one.end for one in company.silences), *(receiver.since for receiver in settings)]
            return any(
                judge.deadline_after(at, 2 * MINUTE, miss, name) > judge.seen.until for at in (miss.known, *recent)
            )
        case "silenced":
            return bool(run.dismissals) or any(one.may_cover(run) and one.end > miss.at for one in company.silences)
        case "below_threshold":
            return not judge.alerts.reaches_threshold(miss)
        case "history":
            return run.trigger == "import"
        case "failed":
            is_rerouted = "routed to other receivers" in receipt["text"] and _has_route_changed(judge, miss, name)
            return is_changed or is_rerouted or len(run.series.owners_between(run.due, inf)) > 1
        case "no_receiver":
            present = [one for one in company.receivers if one.since < run.due and one.until == inf]
            has_channel = run.series.tenant == company.channel_tenant
            return not has_channel and not any(judge.alerts.wants(receiver, miss) for receiver in present)
    age = judge.seen.until - miss.at
    stands = run.series.is_named and age < company.retention and judge.is_failing(miss, judge.seen.until)
    return exempt("old-receipt", (age > _KEPT_S and not stands) or bool(run.dismissals))


def _has_route_changed(judge, miss, name):
    """Whether a receiver that the contract's route names was added before the miss was due at the receiver `name`."""
    routed = {one for route in miss.run.terms.alerts.get("routes", ()) for one in route["receivers"]}
    added = [one.since for one in judge.company.receivers if one.name in routed]
    return name not in routed and any(miss.run.due < at < judge.deadline_for(miss, 2 * MINUTE, name) for at in added)


CHECKS = (receipts_are_correct,)
