"""Release 1.1 saves reports about runs that are hard to count, and the current code verifies them."""

from __future__ import annotations

import json
import re
from collections import Counter
from types import SimpleNamespace

import msgspec

from finality.core.jobs.compensation import command_id
from finality.features.objectives.compliance import checksum_of
from finality.features.objectives.documents import ComplianceReport
from promises.model import iso
from promises.releases.stored_site import SECOND

SETTINGS = {"memory_days": 1, "digest_every": 5}  # The site soon forgets a key, so that it can be used again.
_DAY_S = 86_400
_SCHEDULE = {"cron": "*/10 * * * *", "grace": "30s"}
_RERUN = [{"on": "VIOLATED", "action": "rerun", "expires": "5m"}]
_SCHEDULED = ("empty", "started-late", "reported-late", "early", "early-unnamed", "cancelled-slot", "still-open")
_MADE_UP = ("made-up", "make-up-fails")
_RERUN_SERIES = ("repaired", "failed-again", "rerun-cancelled", "rerun-open")
_PLAIN = ("plain", "retried", "overtaken", "further-attempt", "excused", "reused", "overdue")

# How release 1.1 counts each contract's runs. Some of this is wrong, but its reports must still verify.
_COUNTS = {
    "cancelled-slot": {"missed": 1},
    "early": {"repaired": 1},
    "early-unnamed": {"met": 1, "missed": 1},
    "empty": {"missed": 1},
    "excused": {"excused": 1, "missed": 1},
    "failed-again": {"missed": 1},
    "further-attempt": {"missed": 1, "repaired": 1},
    "made-up": {"repaired": 1},
    "make-up-fails": {"repaired": 1},
    "overdue": {"missed": 1},
    "overtaken": {"missed": 1},
    "plain": {"cancelled": 1, "met": 1, "missed": 2, "open": 1},
    "repaired": {"repaired": 1},
    "reported-late": {"repaired": 1},
    "rerun-cancelled": {"missed": 1},
    "rerun-open": {"missed": 1},
    "rerun-unlisted": {"missed": 2},
    "retried": {"cancelled": 1, "missed": 1},
    "reused": {"met": 2, "missed": 2},
    "started-late": {"missed": 1},
    "still-open": {"missed": 1},
}


def save(site):
    """Play the runs and save the reports. Release 1.1 runs this turn."""
    since = site.now
    for name in (*_PLAIN, *_RERUN_SERIES):
        terms = {"compensations": _RERUN} if name in _RERUN_SERIES else {}
        terms |= {"deadline": "30s"} if name == "overdue" else {}
        terms |= {"settle": "30s"} if name == "retried" else {}
        site.apply("acme", name, objective={"met": "90%"}, **terms)
    _play_attempts(site)
    _play_reruns(site)
    _play_unlisted_rerun(site)
    _play_slots(site)
    _save_report(site, "first", since)
    _reuse_keys(site)
    report = _save_report(site, "second", since)
    counts = {row["contract"]: dict(+Counter(row["runs"])) for row in report["contracts"]}
    assert counts == _COUNTS, counts


def verify(site):
    """Verify the saved reports, and reject one in which a miss was changed to met. The current code runs this turn."""
    for name in ("first", "second"):
        path = site.site.folder / f"{name}.json"
        code, text = site.site.command("verify", "--report", str(path), "--json")
        assert code == 0, text
        report = json.loads(path.read_text())
        assert json.loads(text)["runs"] == site.memo[name], text
    row = next(row for row in report["contracts"] if row["contract"] == "plain")
    for counts in (row, row["runs"]):
        counts["met"] += 1
        counts["missed"] -= 1
    report["checksum"] = checksum_of(msgspec.convert(report, ComplianceReport))
    code, text = site.site.command("verify", "--report", site.day.write("forged.json", report))
    assert code == 4, text
    assert "acme/plain" in text, text


def _save_report(site, name, since):
    report = site.command("report", "--since", iso(since / SECOND))
    (site.site.folder / f"{name}.json").write_text(json.dumps(report))
    with_contract = sum(sum(row["runs"].values()) for row in report["contracts"])
    site.memo[name] = with_contract + sum(row["runs"] for row in report["without_contract"])
    return report


def _play_attempts(site):
    for ident, phase in enumerate(("SUCCEEDED", "FAILED", "CANCELLED", "SKIPPED")):
        site.finish("plain", ident, phase)
        site.finish("without-contract", ident, phase)
    site.send("plain", "open", "RUNNING", start=site.now)
    site.send("overdue", 1, "RUNNING", start=site.now)
    for phase in ("FAILED", "SUCCEEDED"):
        site.finish("retried", phase, phase, attempt=1)
        site.finish("retried", phase, "CANCELLED", attempt=2)
        site.finish("further-attempt", phase, phase, attempt=1)
        site.finish("reused", phase, phase)
    start = site.now
    site.send("overtaken", 1, "RUNNING", start=start, attempt=1)
    site.site.wait(5)
    site.finish("overtaken", 1, "CANCELLED", attempt=2)
    excused = site.finish("excused", 1, "FAILED")
    site.site.wait(60)
    site.send("overtaken", 1, "FAILED", at=start + SECOND, start=start, end=start + SECOND, attempt=1)
    site.finish("further-attempt", "FAILED", "SUCCEEDED", attempt=2)
    site.finish("further-attempt", "SUCCEEDED", "FAILED", attempt=2)
    site.command("jobs", "excuse", excused, "--reason", "planned work")


def _play_reruns(site):
    for name in _RERUN_SERIES:
        site.finish(name, 1, "FAILED")
    for name, phase in zip(_RERUN_SERIES, ("SUCCEEDED", "FAILED", "CANCELLED"), strict=False):
        site.finish(name, "rerun", phase, labels=site.rerun_labels(f"/{name}/"))
    site.send("rerun-open", "rerun", "RUNNING", start=site.now, labels=site.rerun_labels("/rerun-open/"))


def _play_unlisted_rerun(site):
    """Fail a rerun whose request the site does not know, as after a failover."""
    name = "rerun-unlisted"
    applied = site.apply("acme", name, objective={"met": "90%"}, compensations=[_RERUN[0] | {"on": "EXPIRED"}])
    contract = SimpleNamespace(name=name, version=re.search(r'"version": "(\w+)"', applied)[1])
    job = SimpleNamespace(key=site.finish(name, 1, "FAILED"), contract=contract)
    site.finish(name, "rerun", "FAILED", labels={"finality.dev/order": command_id(job, "rerun", "1")})


def _play_slots(site):
    site.wait_until(site.next_slot(10) + 5 * SECOND)
    for name in (*_SCHEDULED, *_MADE_UP):
        terms = {"compensations": _RERUN} if name in _MADE_UP else {}
        site.apply("acme", name, expect=_SCHEDULE, objective={"met": "90%"}, **terms)
    slot = site.next_slot(10)
    named = {"slot": slot, "labels": {"trigger": "scheduled"}}
    site.wait_until(slot)
    site.finish("cancelled-slot", 1, "CANCELLED", **named)
    site.site.wait(90)
    site.finish("started-late", 1, **named)
    end = {"at": slot + 10 * SECOND, "end": slot + 10 * SECOND}
    site.send("reported-late", 1, "SUCCEEDED", start=slot + SECOND, **end, **named)
    site.send("still-open", 1, "RUNNING", start=slot + SECOND, at=slot + SECOND, **named)
    site.send("early", 1, "SUCCEEDED", start=slot - 5 * SECOND, **end, **named)
    site.send("early-unnamed", 1, "SUCCEEDED", start=slot - 5 * SECOND, **end)
    site.finish("made-up", "rerun", labels=site.rerun_labels("/made-up@"))
    labels = site.rerun_labels("/make-up-fails@")
    site.send("make-up-fails", 1, "SUCCEEDED", start=slot + SECOND, **end, **named)
    site.finish("make-up-fails", "rerun", "FAILED", labels=labels)
    site.site.wait(90)
    for name in (*_SCHEDULED, *_MADE_UP):  # No further slot is expected.
        site.apply("acme", name, objective={"met": "90%"})


def _reuse_keys(site):
    """Wait until the site has forgotten some job keys, and report new runs under them.

    The site counts a finished job's age from the next input after its first hours, and forgets it after a day.
    """
    for seconds in (2 * 3_600, 2 * _DAY_S):
        site.site.jump(seconds)
        site.site.wait(20)
        for ident in range(20):
            site.send("filler", f"{seconds}-{ident}", "SUCCEEDED")
        site.site.wait(20)
    site.finish("reused", "FAILED", "SUCCEEDED")
    site.finish("reused", "SUCCEEDED", "FAILED")
    site.finish("excused", 1, "FAILED")
    site.site.wait(60)
