"""What the company's operators do before and during the day, through the commands and the API."""

from __future__ import annotations

import json
from math import ceil
from random import Random

import yaml

from promises.model import TENANTS, Silence, iso
from promises.plan import SUGGESTED_SERIES
from promises.reporters import SOURCE, import_history
from promises.terms import ContractTerms


def connect(day):
    """Create the tokens, and apply the Source."""
    for tenant in ("*", *TENANTS):
        arguments = ("--name", f"operator-{len(day.tokens)}", "--role", "operator", "--tenant", tenant, "--json")
        day.tokens[tenant] = json.loads((yield from day.command("api", "token", "add", *arguments)))["token"]
    yield from day.command("sources", "apply", day.write("source.yaml", SOURCE))
    yield day.finality.now() + 3


def apply_contracts(day):
    company = day.company
    for terms in dict.fromkeys(series.terms for series in company.series if series.terms.name):
        yield from _apply(day, terms)
    for series in company.series:
        if series.name == SUGGESTED_SERIES:
            yield from _adopt_suggestion(day, series)
    assert day.finality.now() < company.begin, "The setup took so long that the day had already begun."


def activities(day):
    """Return a generator for each thing that the operators do during the day."""
    company = day.company
    rng = Random(f"{day.company.seed}/operators")
    if company.is_calm:
        return []
    contracts = list(dict.fromkeys(series.terms for series in company.series if series.terms.name))
    bounded = [terms for terms in contracts if terms.bounds.get("rows") == ">= 100"]
    early = [rng.uniform(company.begin, (company.begin + company.end) / 2) for _ in range(3)]
    return [
        _import(day, company.begin + 5 * company.unit),
        _silence(day, early[0], rng.choice(contracts), rng.uniform(1, 3) * company.period),
        _roll_out(day, early[1], rng.choice(bounded), has_typo=rng.random() < 0.5),
        _edit(day, early[2], rng.choice([terms for terms in contracts if terms not in bounded])),
        _review(day, rng),
    ]


def _apply(day, terms, **changes):
    yield from day.call("PUT", "contracts", terms.tenant, {"text": json.dumps(terms.document(**changes))})
    if changes:
        edited = ContractTerms(terms.tenant, terms.name, terms.spec | changes, terms.period)
        day.company.contract_changes.append((day.finality.now(), edited, "edit"))


def _adopt_suggestion(day, series):
    """Apply the suggested contract, with pauses so that no run is expected outside the day."""
    company = day.company
    found = []
    history = [run for run in company.runs if run.predates_contract]
    yield from import_history(day, history)
    while not found or found[0]["runs"] < len(history):
        yield day.finality.now() + 3
        found = json.loads((yield from day.call("GET", "contracts/suggestions", series.tenant)))["contracts"]
    spec = yaml.safe_load(found[0]["text"])["spec"]
    spec["expect"]["pauses"] = [
        {"from": iso(company.begin - 3_600)[:16], "until": iso(company.begin)[:16]},
        {"from": iso(company.end)[:16]},
    ]
    series.terms = ContractTerms(series.tenant, found[0]["name"], spec, company.period)
    yield from _apply(day, series.terms)


def _import(day, at):
    yield at
    runs = [run for run in day.company.runs if run.trigger == "import" and not run.predates_contract]
    for tenant in TENANTS:
        yield from import_history(day, [run for run in runs if run.series.tenant == tenant])


def _silence(day, at, terms, seconds):
    yield at
    request_body = {
        "tenant": terms.tenant,
        "contract": terms.name,
        "reason": "maintenance",
        "minutes": ceil(seconds / 60),
    }
    yield from day.call("POST", "silences", terms.tenant, request_body)
    now = day.finality.now()
    day.company.silences.append(Silence(terms.tenant, now, now + 60 * request_body["minutes"], terms.name))


def _edit(day, at, terms):
    """Apply a new version that changes no outcome."""
    yield at
    yield from _apply(day, terms, objective={"met": "95%"})


def _roll_out(day, at, terms, has_typo):
    """Start a rollout. A harmless change is promoted. One with a typo is not, so it must affect no outcome."""
    yield at
    file = day.write("rollout.yaml", terms.document(targetState={"metrics": {"rows": f">= {10 if has_typo else 120}"}}))
    pace = ("--step-time", "1d") if has_typo else ("--step-runs", "2")
    yield from day.command("rollouts", "start", file, "--steps", "50,100", "--history", "none", *pace, may_fail=True)
    day.company.rollouts.append(terms)


def _review(day, rng):
    """Read the report on the first half of the day, and rerun two of its failures."""
    company = day.company
    yield (company.begin + company.end) / 2 + company.period
    yield from day.observer.read_past_report((company.begin + company.end) / 2)
    missed = [company.run_of(row.job) for row in day.seen.past_runs if row.counts_as == "missed"]
    linked = {one for run in company.runs if run.upstream for one in (run, run.upstream)}
    failed = [
        run
        for run in company.runs
        if run in missed and run not in linked and run.series.channel in ("canonical", "topic")
        if run.trigger != "import" and run.started_by("scheduler")
        if [attempt.ending for attempt in run.attempts] == ["failed"]
    ]
    for run in rng.sample(failed, min(2, len(failed))):
        run.rerun_requests.append(day.finality.now())
        yield from day.command("jobs", "rerun", run.attempts[0].key, "--action", "rerun", may_fail=True)
