"""Suggests a contract and a wrapped line for each entry of a crontab. Nothing is run or changed.

An entry is named after its task. Arguments may be secret, so a name takes only those that are known to be a task, a
container or a host.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path, PurePosixPath

from finality.core.contracts.quantity import parse_duration
from finality.features.contracts.admission import MOST
from finality.features.contracts.crontabs.entries import Entry, Unread, read_entries
from finality.features.contracts.crontabs.launchers import is_launcher, launched_by
from finality.features.contracts.crontabs.roles import has_work, is_chore, is_known_command, role_of
from finality.features.contracts.crontabs.shell import Unparsed, commands_in, parse_line
from finality.features.contracts.crontabs.wrapping import hidden_by_launchers, wrap
from finality.features.contracts.documents import SkippedSeries, Suggestion, Suggestions
from finality.features.contracts.draft import Draft, free_name
from finality.features.contracts.given import Given
from finality.features.contracts.limit_inference import duration_text, round_up
from finality.features.contracts.series_draft import draft_series

__all__ = ["suggest_from_crontab"]

_LONGEST_COMMAND = 998  # Cron rejects or cuts longer commands.
_TOO_LONG = "the wrapped command would be too long for cron; move it into a script"
_BEFORE_INPUT = re.compile(r"(?:\\.?|[^\\%])*")  # Cron sends what follows the first unescaped % to standard input.
_DATE_FORMAT = re.compile(r"\bdate\b[^;&|]*\+\S*$")
_CUT = (
    "WARNING: Cron ends this command at its first %, so the entry does not work as it is written. Write \\% for each % "
    "in the crontab, and run this command again."
)
_WRAPPED = re.compile(r"(?:^|[\s/;&|(])finality[ \t]+exec[ \t](?:(?! -- ).)*?--name[ \t=]+['\"]?([\w.-]+)")
_SLEEP = re.compile(r"\bsleep\b([^;&|]*)")
_AMOUNT = re.compile(r"(?<![\w.])([0-9]{1,5})([smh]?)\b")
_UNITS_S = {"": 1, "s": 1, "m": 60, "h": 3_600}
_UNNAMED = "cron"
_RUNNERS = re.compile("rake|rails|manage|django-admin|flask|artisan|console|yii|occ|drush|mix|make|just|p?npm|yarn")
_WITH_SUBCOMMANDS = re.compile("systemctl|service|docker|podman|git|certbot|restic|borg|rclone|dbt|wp|aws|apt(-get)?")
_GENERIC = re.compile("cron|cronjob|run|main|index|job|task|script|start|app|cli|daily|hourly|nightly")
_GENERIC_FOLDERS = (
    "",
    "/",
    "..",
    "~",
    "$HOME",
    "admin",
    "cli",
    "bin",
    "sbin",
    "scripts",
    "current",
    "public",
    "html",
    "src",
    "usr",
    "opt",
    "srv",
)
_TASK = re.compile(r"[A-Za-z][A-Za-z0-9_:.-]{0,39}")
_URL = re.compile(r"https?://(?:[^/]*@)?(?:www\.)?([A-Za-z0-9.-]+)[^/?]*(?:[^?]*/([\w-]+)\.php\b)?")
_VALUED_OPTION = re.compile(r"(?!(-q|-v|--quiet|--silent|--verbose)$)-[^=]*")
_KEYWORDS = ("if", "then", "else", "elif", "fi", "do", "done", "while", "until", "!")


def suggest_from_crontab(path: Path, tenant: str, zone: str, has_users: bool = False) -> Suggestions:
    """Suggest contracts for a crontab. Raises `UsageError` for a bad file.

    `zone` is the machine's time zone, or "". `has_users` means that the lines have a user column.
    """
    found = Suggestions(contracts=[], skipped=[], notes=[])
    taken: set[tuple[str, str]] = set()
    drafts: dict[str, Draft] = {}
    stems: dict[str, str] = {}
    for entry in read_entries(path, has_users):
        draft: Draft | str = f"a tenant can have at most {MOST:,} contracts"
        if isinstance(entry, Unread):
            draft = entry.reason
        elif len(entry.command.encode()) > _LONGEST_COMMAND:
            draft = _TOO_LONG
        elif len(drafts) < MOST:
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
        if uses[stem] > 1 or stem == _UNNAMED:
            drafts[series].remark(
                f"CHECK: the name {series} does not tell this job from others. Choose one for --name and the selector."
            )
    found.contracts += [
        Suggestion(tenant=tenant, name=one.name, series=one.series, runs=0, flagged=0, missed_runs=0, text=one.text())
        for one in drafts.values()
    ]
    if drafts:
        found.notes.append("set FINALITY_URL, FINALITY_TOKEN and a PATH that contains finality in the crontab")
    return found


def _draft(entry: Entry, tenant: str, zone: str, taken: set[tuple[str, str]], stems: dict[str, str]) -> Draft | str:
    """Return the draft contract for a crontab entry, or the reason why it can have none.

    The chosen name is added to `stems`, with its form before a number made it unique.
    """
    match = _BEFORE_INPUT.match(entry.command)
    code = match[0] if match else ""
    reported = _WRAPPED.search(code)
    stem = free_name(tenant, reported[1] if reported else _name_of(code), ())
    name = free_name(tenant, stem, taken)
    cron = "" if entry.schedule == "@reboot" else entry.schedule
    given = Given(cron, entry.zone or zone or "UTC", dialect="vixie", delay_s=entry.delay_s, source="script")
    draft = draft_series(tenant, name, reported[1] if reported else name, [], {}, given)
    later_remarks = draft.remarks
    draft.remarks = []
    for remark in entry.remarks:
        draft.remark(remark)
    if _is_cut_by_percent(code, entry.command):
        draft.remark(_CUT)
    if reported:
        draft.remark(f"Line {entry.number} of the crontab already reports its runs.")
        hidden_by = hidden_by_launchers(code)
    else:
        options = [] if tenant == "default" else ["--tenant", tenant]
        wrapped = wrap(code, entry.shell, ["finality", "exec", "--name", name, *options, "--"])
        command = wrapped.code + entry.command[len(code) :]
        if len(command.encode("utf-8", "surrogateescape")) > _LONGEST_COMMAND:
            return _TOO_LONG
        draft.remark(f"Replace line {entry.number} of the crontab with:")
        draft.remark(f"  {entry.head}{command}")
        if wrapped.note:
            draft.remark(wrapped.note)
        for check in wrapped.checks:
            draft.remark(check)
        hidden_by = wrapped.hidden_by
    if hidden_by:
        draft.hidden_failure = (
            f"WARNING: It may not notice a run that fails. The job's exit code cannot be kept, because the line has "
            f"{hidden_by if hidden_by.isprintable() else 'unusual syntax'}. Move the commands into a script that exits "
            "with the job's code."
        )
    _add_timing(draft, entry, zone, code)
    draft.remarks += later_remarks
    loaded = draft.load()
    if isinstance(loaded, str):
        return loaded
    if not reported:
        stems[name] = stem
    return draft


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


def _add_timing(draft: Draft, entry: Entry, zone: str, code: str) -> None:
    if "expect" not in draft.spec:
        draft.remark("The job runs when the machine starts, so it has no schedule.")
        return
    if entry.zone:
        draft.remark("The zone is that of CRON_TZ. If your cron ignores that setting, enter the machine's zone.")
    elif not zone:
        draft.remark("Cron uses the machine's time zone. If that is not UTC, pass --zone.")
    # A line may sleep for a fixed or a random time before its job, and that time is part of the run.
    amounts = [_AMOUNT.findall(sleep) for sleep in _SLEEP.findall(code)]
    sleep_s = sum(max((int(number) * _UNITS_S[unit] for number, unit in one), default=0) for one in amounts)
    if sleep_s > 60:
        deadline_s = parse_duration(draft.spec["deadline"]) // 10**9
        draft.spec["deadline"] = duration_text(round_up(deadline_s + sleep_s))


def _name_of(code: str) -> str:
    """Return a name for a crontab command line.

    It comes from the first job, or else from a job in a command substitution, the first file cleanup (`rm`, `touch`),
    or the first command.
    """
    try:
        commands = list(commands_in(parse_line(code)))
    except Unparsed:
        return _name_without_parser(code)
    folder = ""
    substituted: list[str] = []
    chores = []
    for command in commands:
        if command.program == "cd":
            folder = command.words[-1]
        if is_chore(command):
            chores.append(_name(command.words, folder))
        elif role_of(command) != "work":
            substituted += filter(has_work, command.substituted)
        elif not re.search(r"-[ec] .*\bsleep\b.*rand", " ".join(command.words)):
            return _name(command.words, folder) if command.words else _name_of(command.substituted[0])
    if substituted or chores:
        return _name_of(substituted[0]) if substituted else chores[0]
    return next((command.program for command in commands if command.program not in ("", "cd", "[")), _UNNAMED)


def _name_without_parser(code: str) -> str:
    for step in re.split(r"[;|&]", code):
        words = [word.strip("'\"(){}") for word in step.split() if word not in _KEYWORDS and "=" not in word]
        if words and words[0] not in ("for", "case") and not is_known_command(words[0]):
            return PurePosixPath(launched_by(words).words[0]).stem or _UNNAMED
    return _UNNAMED


def _name(words: Sequence[str], folder: str) -> str:
    launched = launched_by(words)
    name = _name_of(launched.code) if launched.code else _task(launched.words, "" if launched.place else folder)
    place = re.split("[:@]", PurePosixPath(launched.place).name.rpartition("@")[2])[0]
    return f"{place}-{name}" if place and place not in name else name


def _task(words: Sequence[str], folder: str) -> str:
    path = PurePosixPath(words[0])
    program = path.stem if re.fullmatch(r"\.(sh|bash|py|php|pl|rb|m?js|R|jar|phar|ps1|lua)", path.suffix) else path.name
    # A word that follows an option may be its value.
    plain = [word for before, word in pairwise(words) if not _VALUED_OPTION.fullmatch(before)]
    tasks = [word for word in plain if _TASK.fullmatch(word)]
    if _RUNNERS.fullmatch(program) and (own := [task for task in tasks if task not in ("run", "runner")]):
        return own[0] if re.search("[:_.-]", own[0]) or len(own[0]) > 8 else f"{_project(path, folder)}-{own[0]}"
    if _WITH_SUBCOMMANDS.fullmatch(program):
        return "-".join([program, *tasks[:2]])
    if program == "run-parts":
        return PurePosixPath(words[-1]).name
    if program in ("curl", "wget") and (url := next(filter(None, map(_URL.match, words)), None)):
        return "-".join(filter(None, url.groups()))
    if (_GENERIC.fullmatch(program) or is_launcher(program)) and (project := _project(path, folder)) != path.stem:
        return f"{project}-{program}"
    return program


def _project(program: PurePosixPath, folder: str) -> str:
    """The nearest folder with a telling name, or else the program."""
    parts = (program.parent if program.is_absolute() else PurePosixPath(folder) / program.parent).parts
    return next((part for part in reversed(parts) if part not in _GENERIC_FOLDERS), program.stem)
