"""Promise 3: the reason that Finality records for notifying a receiver of a miss, or for not doing so, is true."""

from __future__ import annotations

from math import inf

from promises.exemptions import exempt
from promises.judge.case import MINUTE, Violation

_KEPT_S = 7 * 86_400  # A receipt is kept for this long after its miss is over.


def receipts_are_true(case):
    for key, receipts in case.seen.receipts.items():
        run = case.run_of(key)
        miss = case.truth[run].misses[-1] if run is not None and case.truth[run].misses else None
        if miss is None or not miss.is_certain or case.due(miss, 2 * MINUTE) >= case.seen.until:
            continue
        for receipt in receipts:
            if not _is_true(case, miss, receipt):
                detail = f"{receipt['receiver']}: {receipt['text']}"
                yield Violation(3, f"false receipt {receipt['state']}", run, case.seen.until, detail)


def _is_true(case, miss, receipt):
    company = case.company
    run = miss.run
    name = receipt["receiver"]
    settings = [receiver for receiver in company.receivers if receiver.name == name]
    is_changed = any(receiver.since > run.due or receiver.until < inf for receiver in settings)
    match receipt["state"]:
        case "sent" | "merged":
            sent = [one.data["alert"] for one in case.seen.notifications if one.receiver == name]
            return receipt["alert"] in sent or any(message.receiver == name for message in case.seen.messages)
        case "pending":
            recent = [*(one.end for one in company.silences), *(receiver.since for receiver in settings)]
            return any(case.after(at, 2 * MINUTE, miss, name) > case.seen.until for at in (miss.known, *recent))
        case "silenced":
            return bool(run.dismissals) or any(one.may_cover(run) and one.end > miss.at for one in company.silences)
        case "below_threshold":
            return not case.alerts.reaches_threshold(miss)
        case "history":
            return run.trigger == "import"
        case "failed":
            return is_changed or len(run.series.owners_between(run.due, inf)) > 1
        case "no_receiver":
            present = [one for one in company.receivers if one.since < run.due and one.until == inf]
            return not any(case.alerts.wants(receiver, miss) for receiver in present)
    return exempt("old-receipt", case.seen.until - miss.at > _KEPT_S or bool(run.dismissals))


CHECKS = (receipts_are_true,)
