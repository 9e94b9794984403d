"""Suggests a contract for each check in a list from the management API of healthchecks.io.

Source: `Check.to_dict` and `Check.get_status` in its `hc/api/models.py`, and `guess_kind` in `hc/api/views.py`.
"""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Any

import msgspec

from finality.core.contracts.descriptive_fields import MAX_DESCRIPTION
from finality.core.errors import UsageError
from finality.core.plurals import counted
from finality.features.contracts.admission import MAX_TENANT_CONTRACTS
from finality.features.contracts.documents import SkippedSeries, Suggestion, Suggestions
from finality.features.contracts.draft import Draft, free_name
from finality.features.contracts.limit_inference import duration_text
from finality.features.contracts.schedule_terms import expect_of, shortest_gap
from finality.features.scripts.reported_run import NAME
from finality.features.series.profile import parse_labels
from finality.formats.text_files import decode_file, decode_record

_MAX_BYTES = 8 << 20
_HEAD_BYTES = 1 << 16
_LIST = re.compile(r'\s*\{\s*"checks"\s*:\s*\[|\s*[\[{].*"n_pings"\s*:', re.DOTALL)
_NOT_JSON = re.compile(r"\s*(#|//|/\*|```|~~~)")
_OWN_ZONE = re.compile(r".* (UTC|[A-Z][A-Za-z_]+(/[\w+-]+)+)")
_Seconds = Annotated[int, msgspec.Meta(gt=0, le=10**9)]
_Text = Annotated[str, msgspec.Meta(max_length=1_000)]


class _Check(msgspec.Struct, kw_only=True):
    """A check. For a read-only API key, `unique_key` takes the place of `uuid`, `ping_url` and `channels`."""

    grace: _Seconds
    name: _Text = ""
    slug: _Text = ""
    tags: _Text = ""
    desc: str = ""
    status: str = ""
    timeout: _Seconds | None = None
    schedule: _Text = ""
    tz: _Text = "UTC"
    uuid: str = ""
    ping_url: str = ""
    unique_key: str = ""
    methods: str = ""
    subject: str = ""
    subject_fail: str = ""
    filter_subject: bool = False
    filter_body: bool = False
    filter_http_body: bool = False

    @property
    def ping_id(self) -> str:
        """The value of the contract's `pingId`. Older servers give the UUID only in the ping URL."""
        return (self.uuid or self.ping_url.rpartition("/")[2] or self.unique_key).lower()


def is_check_list(path: Path) -> bool:
    """Whether a regular file, or standard input for `-`, starts like a list of checks. No input is consumed.

    Raises `UsageError` for a list that was pasted with a comment line or a code fence.
    """
    head = b""
    with suppress(OSError, ValueError):
        if str(path) == "-" and hasattr(sys.stdin, "buffer") and hasattr(sys.stdin.buffer, "peek"):
            head = sys.stdin.buffer.peek(_HEAD_BYTES)
        elif path.is_file():
            with path.open("rb") as file:
                head = file.read(_HEAD_BYTES)
    lines = decode_record(head).split("\n")
    foreign = {number: found[1] for number, line in enumerate(lines, 1) if (found := _NOT_JSON.match(line))}
    is_list = bool(_LIST.match("\n".join(line for number, line in enumerate(lines, 1) if number not in foreign)))
    if is_list and foreign:
        number, mark = next(iter(foreign.items()))
        what = "a code fence" if mark in ("```", "~~~") else "a comment"
        raise UsageError(f"{path}:{number}: this line is {what}, which a list of checks cannot have; remove such lines")
    return is_list


def suggest_from_checks(paths: Sequence[Path], tenant: str) -> Suggestions:
    """Suggest contracts for the checks in these files. Raises `UsageError` for a bad file."""
    found = Suggestions(contracts=[], skipped=[], notes=[])
    checks: dict[str | int, _Check] = {}
    for number, row in enumerate((row for path in paths for row in _rows_in(path)), 1):
        try:
            check = msgspec.convert(row, _Check, strict=False)
        except (msgspec.ValidationError, UnicodeError) as error:
            reason = f"it is not a valid check: {str(error)[:200]}"
            found.skipped.append(SkippedSeries(tenant=tenant, series=f"check {number}", runs=0, reason=reason))
        else:
            checks[check.ping_id or number] = check  # Two lists may overlap.
    owners = {check.slug: check for check in reversed(checks.values()) if re.fullmatch(NAME, check.slug)}
    taken = {(tenant, slug) for slug in owners}
    names: set[tuple[str, str]] = set()
    for check in checks.values():
        draft: Draft | str = f"a tenant can have at most {MAX_TENANT_CONTRACTS:,} contracts"
        if len(names) < MAX_TENANT_CONTRACTS:
            series = check.slug if owners.get(check.slug) is check else free_name(tenant, _stem(check), taken)
            draft = _draft(check, tenant, free_name(tenant, series, names), series)
        if isinstance(draft, str):
            found.skipped.append(SkippedSeries(tenant=tenant, series=check.name or _stem(check), runs=0, reason=draft))
            continue
        taken.add((tenant, draft.series))
        names.add((tenant, draft.name))
        found.contracts.append(
            Suggestion(
                tenant=tenant,
                name=draft.name,
                series=draft.series,
                runs=0,
                flagged=0,
                missed_runs=0,
                text=draft.text(),
                labels=_labels_of(check)[0],
            )
        )
    if found.contracts:
        found.notes.append("integrations and past pings are not carried over")
        found.notes.append("in each job, replace https://hc-ping.com, and any ping key, with FINALITY_URL/hc/TOKEN")
    if marked := sum(bool(re.search("(?m)^# (CHECK|WARNING):", one.text)) for one in found.contracts):
        found.notes.append(f"read the CHECK and WARNING comments in {counted(marked, 'contract')}")
    return found


def _rows_in(path: Path) -> list[Any]:
    """Return the checks of a response, of a bare array, or the one check that a file holds."""
    advice = "save the response of healthchecks' GET /api/v3/checks/ again"
    try:
        if str(path) == "-":
            content = sys.stdin.buffer.read(_MAX_BYTES + 1)
        else:
            with path.open("rb") as file:
                content = file.read(_MAX_BYTES + 1)
        if len(content) > _MAX_BYTES:
            raise UsageError(f"{path} is larger than 8 MiB; request the checks in parts, with ?tag=")
        document = json.loads(decode_file(content, path))
    except OSError as error:
        raise UsageError(f"{path} cannot be read: {error.strerror}; {advice}") from None
    except (ValueError, RecursionError) as error:
        raise UsageError(f"{path} is not valid JSON ({str(error)[:200]}); {advice}") from None
    rows = document.get("checks", [document]) if isinstance(document, dict) else document
    if not isinstance(rows, list):
        raise UsageError(f"{path} has no list of checks; {advice}")
    return rows


def _stem(check: _Check) -> str:
    """Return the text after which a check is named if its slug cannot be used."""
    usable = (text for text in (check.slug, check.name) if re.search("[A-Za-z0-9]", text))
    return next(usable, f"check-{check.ping_id[:8]}")


def _draft(check: _Check, tenant: str, name: str, series: str) -> Draft | str:
    """Return the draft contract for a check, or the reason why it can have none."""
    if not check.schedule.strip() and check.timeout is None:
        return "it has neither a schedule nor a timeout"
    spec: dict[str, Any] = {"selector": {"source": "script", "series": series}}
    if check.ping_id:
        spec["pingId"] = check.ping_id
    spec["expect"] = _expect(check)
    # There, the grace time also limits the end of a run. A deadline must be longer than the grace period.
    spec["deadline"] = duration_text(check.grace + 1)
    spec["alerts"] = {"groupBy": "series"}
    description = ": ".join(filter(None, ("" if check.name == series else check.name.strip(), check.desc.strip())))
    if description:
        spec["description"] = description[:MAX_DESCRIPTION]
    draft = Draft(tenant, name, series, spec)
    if check.filter_http_body:
        draft.hidden_failure = (
            "WARNING: It may not notice a run that fails, because Finality does not search a ping's body for keywords. "
            "Let the job ping /fail or its exit code."
        )
    if isinstance(loaded := draft.load(), str):
        return loaded
    for remark in _differences(check, series, spec["expect"]):
        draft.remark(remark)
    if len(description) > MAX_DESCRIPTION:
        draft.remark(f"The description was cut to {MAX_DESCRIPTION} characters.")
    return draft


def _expect(check: _Check) -> dict[str, Any]:
    lines = [line.strip() for line in check.schedule.splitlines() if line.strip()]
    expect: dict[str, Any]
    if not lines:
        expect = {"successEvery": duration_text(check.timeout or 0)}
    elif len(lines) == 1 and len(lines[0].split()) == 5:
        expect = {"cron": lines[0], "zone": check.tz, "reports": "end"}
    else:
        zone = {} if all(map(_OWN_ZONE.fullmatch, lines)) else {"zone": check.tz}
        expect = {"onCalendar": "\n".join(lines), **zone, "reports": "end"}
    expect["grace"] = duration_text(check.grace)
    if check.status == "paused":
        expect["pauses"] = [{"from": "2000-01-01"}]
    return expect


def _differences(check: _Check, series: str, expect: dict[str, Any]) -> Iterator[str]:
    """Yield a sentence for each part of a check that its contract lacks, or treats differently."""
    if check.slug and check.slug != series:
        yield f"CHECK: the slug {check.slug} is taken or is not a valid name. Let the job ping by its UUID or {series}."
    if check.status == "paused":
        yield (
            "CHECK: the check is paused, so the contract expects no run. No ping resumes it; remove expect.pauses, or "
            "use 'finality series resume'."
        )
    if check.status == "new":
        yield "CHECK: the check has never been pinged, and waits for that. The contract expects runs from now on."
    if check.filter_subject or check.filter_body or check.subject or check.subject_fail:
        yield "WARNING: the check filters emails, but Finality accepts no pings by email. Let the job use a ping URL."
    if check.methods:
        yield "CHECK: the check accepts only POST. Finality also counts GET and HEAD, so keep the URL out of chats."
    loaded = expect_of(expect) if "reports" in expect else None
    if loaded and (gap_s := shortest_gap(loaded)) and check.grace >= gap_s:
        yield (
            "CHECK: the grace period covers the next run. The check overlooks a missing run if a later one comes in "
            "that time, but the contract reports it. To allow for that, set alerts.failureThreshold."
        )
    labels, rejected = _labels_of(check)
    if labels:
        yield f"With --apply, its tags become the series' labels: {', '.join(map('='.join, labels.items()))}"
    if rejected:
        yield f"CHECK: these tags cannot become labels: {' '.join(rejected)}"


def _labels_of(check: _Check) -> tuple[dict[str, str], list[str]]:
    """Return a check's tags as labels, and the tags that do not fit. A tag without a value gets the value true."""
    labels: dict[str, str] = {}
    rejected = []
    for tag in check.tags.split():
        name, _, value = tag.partition("=")
        try:
            labels = parse_labels([*map("=".join, labels.items()), f"{name}={value or 'true'}"])
        except UsageError:
            rejected.append(tag)
    return labels, rejected
