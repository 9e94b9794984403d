"""Suggests a contract and a wrapped line for each entry of a crontab. Nothing is run or changed."""

from __future__ import annotations

import re
from collections import Counter
from pathlib import Path

from finality.core.contracts.quantity import parse_duration
from finality.features.contracts.admission import MAX_TENANT_CONTRACTS
from finality.features.contracts.crontabs.entries import Entry, Unread, read_entries, read_text
from finality.features.contracts.crontabs.names import UNNAMED, name_of
from finality.features.contracts.crontabs.shell import Unparsed, parse_line, split_comment
from finality.features.contracts.crontabs.wrapping import Wrapped, hidden_by_launchers, wrap
from finality.features.contracts.documents import SkippedSeries, Suggestion, Suggestions
from finality.features.contracts.draft import Draft, free_name
from finality.features.contracts.given import Given
from finality.features.contracts.limit_inference import duration_text, round_up
from finality.features.contracts.series_draft import draft_series

_LONGEST_COMMAND = 998  # Cron rejects or cuts longer commands.
_TOO_LONG = "the wrapped command would be too long for cron; move it into a script"
_BEFORE_INPUT = re.compile(r"(?:\\.?|[^\\%])*")  # Cron sends what follows the first unescaped % to standard input.
_DATE_FORMAT = re.compile(r"\bdate\b[^;&|]*\+\S*$")
_CUT = (
    "WARNING: Cron ends this command at its first %, so line {} does not work as it is written. Write \\% for each % "
    "in the crontab, and run this command again."
)
_BUSYBOX = "BusyBox's crond, as on Alpine, is different: it passes % to the shell."
_SETTINGS = (
    "set FINALITY_URL, FINALITY_TOKEN and a PATH that contains finality at the top of the crontab; BusyBox's crond "
    "ignores them there, so set all three in the environment in which it starts"
)
_WRAPPER_FOLDER = "/usr/local/bin"  # The manual installs the wrapper there.
_DEFAULT_PATH = "/usr/bin:/bin:/usr/sbin:/sbin"  # This is cronie's. Debian's has only the first two folders.
_WRAPPED = re.compile(r"(?:^|[\s/;&|(])finality[ \t]+exec[ \t](?:(?! -- ).)*?--name[ \t=]+['\"]?([\w.-]+)")
_SLEEP = re.compile(r"\bsleep\b([^;&|]*)")
_AMOUNT = re.compile(r"(?<![\w.])([0-9]{1,5})([smh]?)\b")
_UNITS_S = {"": 1, "s": 1, "m": 60, "h": 3_600}


def suggest_from_crontab(path: Path, tenant: str, zone: str, has_users: bool = False) -> Suggestions:
    """Suggest contracts for a crontab. Raises `UsageError` for a bad file.

    `zone` is the machine's time zone. `has_users` means that the lines have a user column.
    """
    found = Suggestions(contracts=[], skipped=[], notes=[])
    taken: set[tuple[str, str]] = set()
    drafts: dict[str, Draft] = {}
    stems: dict[str, str] = {}
    text = read_text(path)
    if "\r" in text:
        found.notes.append("the crontab has CR characters, but only LF ends a line for cron; save it with LF line ends")
    for entry in read_entries(text, path, has_users):
        draft: Draft | str = f"a tenant can have at most {MAX_TENANT_CONTRACTS:,} contracts"
        if isinstance(entry, Unread):
            draft = entry.reason
        elif len(entry.command.encode()) > _LONGEST_COMMAND:
            draft = _TOO_LONG
        elif len(drafts) < MAX_TENANT_CONTRACTS:
            draft = _draft(entry, tenant, zone, taken, stems)
        if isinstance(draft, Draft) and draft.series in drafts:
            draft = f"an earlier line has the series {draft.series}; give each line its own --name"
        if isinstance(draft, str):
            found.skipped.append(SkippedSeries(tenant=tenant, series=f"line {entry.number}", runs=0, reason=draft))
        else:
            drafts[draft.series] = draft
            taken |= {(tenant, draft.name), (tenant, draft.series)}
    uses = Counter(stems.values())
    for series, stem in stems.items():
        if uses[stem] > 1 or stem == UNNAMED:
            drafts[series].remark(
                f"CHECK: the name {series} does not tell this job from others. Choose one for --name and the selector."
            )
    found.contracts += [
        Suggestion(tenant=tenant, name=one.name, series=one.series, runs=0, flagged=0, missed_runs=0, text=one.text())
        for one in drafts.values()
    ]
    if drafts:
        found.notes.append(_SETTINGS)
    return found


def _draft(entry: Entry, tenant: str, zone: str, taken: set[tuple[str, str]], stems: dict[str, str]) -> Draft | str:
    """Return the draft contract for a crontab entry, or the reason why it can have none.

    The chosen name is added to `stems`, with its form before a number made it unique.
    """
    match = _BEFORE_INPUT.match(entry.command)
    code = match[0] if match else ""
    reported = _WRAPPED.search(code)
    stem = free_name(tenant, reported[1] if reported else name_of(code), ())
    name = free_name(tenant, stem, taken)
    cron = "" if entry.schedule == "@reboot" else entry.schedule
    given = Given(cron, entry.zone or zone, dialect="vixie", delay_s=entry.delay_s, source="script")
    draft = draft_series(tenant, name, reported[1] if reported else name, [], {}, given)
    later_remarks = draft.remarks
    draft.remarks = []
    for remark in entry.remarks:
        draft.remark(remark)
    is_cut = _is_cut_by_percent(code, entry.command)
    if is_cut:
        draft.remark(_CUT.format(entry.number))
    if reported:
        draft.remark(f"Line {entry.number} of the crontab already reports its runs.")
        if is_cut:
            draft.remark(f"{_BUSYBOX} Leave the line as it is for that cron.")
        hidden_by = hidden_by_launchers(code)
    else:
        options = [] if tenant == "default" else ["--tenant", tenant]
        wrapped = _add_replacement(draft, entry, code, ["finality", "exec", "--name", name, *options, "--"], is_cut)
        if len(wrapped.code.encode()) > _LONGEST_COMMAND:
            return _TOO_LONG
        hidden_by = wrapped.hidden_by
    if hidden_by:
        draft.hidden_failure = (
            f"WARNING: It may not notice a run that fails. The job's exit code cannot be kept, because the line has "
            f"{hidden_by if hidden_by.isprintable() else 'unusual syntax'}. Move the commands into a script that exits "
            "with the job's code."
        )
    _add_timing(draft, entry, code)
    draft.remarks += later_remarks
    loaded = draft.load()
    if isinstance(loaded, str):
        return loaded
    if not reported:
        stems[name] = stem
    return draft


def _add_replacement(draft: Draft, entry: Entry, code: str, wrapper: list[str], is_cut: bool) -> Wrapped:
    """Add the wrapped line and what it needs. `code` is the command up to its first unescaped %.

    BusyBox gets a line of its own if that % makes a difference. If the % cuts the command, no other cron gets one.
    """
    whole = _wrap(entry.command, entry.shell, wrapper)
    wrapped = whole
    if is_cut:
        draft.remark(f"{_BUSYBOX} Only for that cron, keep the %, and replace the line with:")
    else:
        draft.remark(f"Replace line {entry.number} of the crontab with:")
        if code != entry.command:
            wrapped = _wrap(code, entry.shell, wrapper)
            wrapped = wrapped._replace(code=wrapped.code + entry.command[len(code) :])
    draft.remark(f"  {entry.head}{wrapped.code}")
    if wrapped.code != whole.code and _is_valid(entry.command):
        draft.remark(f"CHECK: the text after % is the command's input. {_BUSYBOX} For that cron, use instead:")
        draft.remark(f"  {entry.head}{whole.code}")
    if not re.search(f"(^|:){_WRAPPER_FOLDER}/?(:|$)|finality", entry.search_path):
        draft.remark("The job does not run unless cron finds finality. If PATH lacks its folder, add this above")
        draft.remark("the line. On Alpine and other systems with BusyBox, set it where crond starts:")
        draft.remark(f"  PATH={entry.search_path or _DEFAULT_PATH}:{_WRAPPER_FOLDER}")
    for remark in filter(None, (wrapped.note, *wrapped.checks)):
        draft.remark(remark)
    return wrapped


def _wrap(code: str, shell: str, wrapper: list[str]) -> Wrapped:
    """Wrap a command. Its comment stays outside the quotes, because BusyBox's crond removes it before a shell runs."""
    commands, comment = split_comment(code)
    wrapped = wrap(commands, shell, wrapper)
    return wrapped._replace(code=wrapped.code + comment)


def _is_cut_by_percent(code: str, command: str) -> bool:
    """Whether the first unescaped % lies in a date format, in quotes or in a substitution."""
    if code == command:
        return False
    return bool(_DATE_FORMAT.search(code)) or (_is_valid(command) and not _is_valid(code))


def _is_valid(code: str) -> bool:
    try:
        parse_line(code)
    except Unparsed:
        return False
    return True


def _add_timing(draft: Draft, entry: Entry, code: str) -> None:
    if "expect" not in draft.spec:
        draft.remark("The job runs when the machine starts, so it has no schedule.")
        return
    if entry.zone:
        draft.remark("The zone is that of CRON_TZ. If your cron ignores that setting, enter the machine's zone.")
    # A line may sleep for a fixed or a random time before its job, and that time is part of the run.
    amounts = [_AMOUNT.findall(sleep) for sleep in _SLEEP.findall(code)]
    sleep_s = sum(max((int(number) * _UNITS_S[unit] for number, unit in one), default=0) for one in amounts)
    if sleep_s > 60:
        deadline_s = parse_duration(draft.spec["deadline"]) // 10**9
        draft.spec["deadline"] = duration_text(round_up(deadline_s + sleep_s))
