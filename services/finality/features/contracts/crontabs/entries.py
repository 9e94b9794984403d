"""Reads the entries of a crontab, each with the settings above it.

`CRON_TZ`, `SHELL` and `RANDOM_DELAY` apply to the lines below them. The grace period includes that delay, and cronie's
random ranges such as `15~45`. Lines are taken to name a user in `/etc/crontab`, in `cron.d`, or if one names a usual
account such as `root`. An `@reboot` entry gets no schedule and no deadline.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from finality.core.errors import UsageError
from finality.core.unusual_spaces import ODD_SPACES, name_of_space
from finality.features.contracts.crontabs.launchers import is_launcher, takes_paths
from finality.features.contracts.crontabs.roles import is_known_command
from finality.formats.text_files import record_codec

_MAX_BYTES = 1 << 20
_MAX_DELAY_MINUTES = 1_440  # cronie ignores a larger RANDOM_DELAY.
# A single CR ends a line only if another can start there. Otherwise it is part of a command, as in `tr -d '^M'`.
_LINE_END = re.compile(r"\r?\n|\r(?=[ \t]{0,80}(?:[\r\n#@*~0-9-]|\w{1,80} ?=|\Z))")
_SETTING = re.compile(r"([A-Za-z_]\w*)[ \t]*=[ \t]*(.*)")
_ENTRY = re.compile(r"(-?)(@\w+|[0-9*~]\S*(?:[ \t]+\S+){4})[ \t]+(\S.*)")
_FURTHER_FIELD = re.compile(
    r"(?:[0-9*?]|mon|tue|wed|thu|fri|sat|sun)(?:[0-9*?/,#L-]|mon|tue|wed|thu|fri|sat|sun)*[ \t]", re.IGNORECASE
)
_USER = re.compile(r"([A-Za-z_][\w.-]*)[ \t]+(\S.*)")
_MAIL_OPTION = re.compile(r"^-n[ \t]+(?=\S)")  # With this option, cronie mails the output only after a failure.
_RANDOM = re.compile(r"([0-9]{0,2})~([0-9]{0,2})")
_ACCOUNTS = re.compile("root|www-data|wwwrun|www|apache|nobody|postgres|oracle|ubuntu|ec2-user|centos|debian|pi")
_PROGRAM = re.compile(r"\S*/s?bin/\S+|\S*/\S+\.(sh|py|php|pl|rb)|\w+=\S*")


class Entry(NamedTuple):
    """A crontab entry.

    `head` is the line up to its command, and `zone` and `search_path` are the values of `CRON_TZ` and `PATH`.
    `delay_s` is by how much cron may delay the start. `remarks` are sentences on how the line was read.
    """

    number: int
    head: str
    schedule: str
    command: str
    shell: str
    zone: str
    search_path: str
    delay_s: int
    remarks: list[str]


class Unread(NamedTuple):
    """A line that is not a valid entry."""

    number: int
    reason: str


def read_entries(text: str, path: Path, has_users: bool) -> Iterator[Entry | Unread]:
    """Parse the crontab that was read from `path`. `has_users` means that its lines have a user column."""
    lines = [line.lstrip(" \t") for line in _LINE_END.split(text)]
    commands = [entry[3] for entry in map(_ENTRY.fullmatch, lines) if entry]
    has_users = has_users or path.parent.name == "cron.d" or path.parts[-2:] == ("etc", "crontab")
    has_users = has_users or any(map(_begins_with_account, commands))
    is_guessed = not has_users and all(map(_may_begin_with_user, commands)) and any(map(_has_second_program, commands))
    settings = {"SHELL": "/bin/sh", "CRON_TZ": "", "PATH": "", "RANDOM_DELAY": ""}
    for number, line in enumerate(lines, 1):
        if not line or line.startswith("#"):
            continue
        entry = _ENTRY.fullmatch(line)
        user = _USER.fullmatch(entry[3]) if entry and (has_users or is_guessed) else None
        if setting := _SETTING.fullmatch(line):
            settings[setting[1]] = setting[2].strip().strip("'\"")
        elif space := next((character for character in line if character in ODD_SPACES), ""):
            yield Unread(number, f"it has {name_of_space(space)}; replace that with a normal space")
        elif not line.replace("\t", " ").isprintable():
            yield Unread(number, "it has control characters or is not UTF-8; wrap it by hand")
        elif entry and _FURTHER_FIELD.match(entry[3]):
            yield Unread(number, "its schedule has more than five fields; write its contract by hand, with a dialect")
        elif entry is None or (has_users and user is None):
            yield Unread(number, "it is neither a setting nor a schedule with a command")
        elif not re.search(r"finality[ \t]+exec[ \t]+--flush", line):
            command = _MAIL_OPTION.sub("", user[2] if user else entry[3])
            remarks = [] if has_users else _user_remarks(entry[3], is_guessed)
            schedule, delay_s = _earliest(entry[2].split(), settings["RANDOM_DELAY"], remarks)
            head = line[: -len(command)]
            shell = settings["SHELL"]
            zone = settings["CRON_TZ"]
            search_path = settings["PATH"]
            yield Entry(number, head, schedule, command, shell, zone, search_path, delay_s, remarks)


def read_text(path: Path) -> str:
    """Read a crontab, or standard input for `-`. Raises `UsageError` for a bad file."""
    try:
        if str(path) == "-":
            content = sys.stdin.buffer.read(_MAX_BYTES + 1)
        else:
            with path.open("rb") as file:
                content = file.read(_MAX_BYTES + 1)
    except OSError as error:
        raise UsageError(f"--crontab {path} cannot be read: {error.strerror}; name a file, or - for input") from None
    if len(content) > _MAX_BYTES:
        raise UsageError(f"--crontab {path} is larger than 1 MiB; split it")
    encoding, errors = record_codec(content)
    if not encoding.startswith("utf-8"):
        raise UsageError(f"--crontab {path} is in {encoding[:6].upper()}, which cron cannot read; save it as UTF-8")
    return content.decode(encoding, errors)


def _may_begin_with_user(command: str) -> bool:
    """Whether a bare word that is no known program precedes something that can be a command."""
    user = _USER.fullmatch(command)
    if user is None or is_launcher(user[1]) or is_known_command(user[1]) or takes_paths(user[1]):
        return False
    return not re.match(r"[-<>|&;#%]|[0-9]", _MAIL_OPTION.sub("", user[2]) if user[1] == "root" else user[2])


def _begins_with_account(command: str) -> bool:
    return _may_begin_with_user(command) and bool(_ACCOUNTS.fullmatch(command.split(maxsplit=1)[0]))


def _has_second_program(command: str) -> bool:
    second = "".join(command.split()[1:2])
    return second in ("cd", "test", "[", ".") or is_launcher(second) or bool(_PROGRAM.fullmatch(second))


def _user_remarks(command: str, is_guessed: bool) -> list[str]:
    if not _may_begin_with_user(command):
        return []
    first = command.split(maxsplit=1)[0][:40]
    if is_guessed:
        return [
            f"CHECK: {first} is taken for a user, as with --system-crontab. If it is a program, write its full path in "
            "the crontab and run this command again."
        ]
    if _has_second_program(command) or "/" in "".join(command.split()[1:2]):
        return [f"CHECK: if {first} is a user, the line below stops the job. Run this command with --system-crontab."]
    return []


def _earliest(fields: list[str], random_delay: str, remarks: list[str]) -> tuple[str, int]:
    """The schedule with the earliest time of each random range, and the seconds by which a start may follow it."""
    delay_s = 0
    for at, (last, unit_s) in enumerate(((59, 60), (23, 3_600))[: len(fields)]):
        if (span := _RANDOM.fullmatch(fields[at])) and int(span[1] or 0) <= int(span[2] or last) <= last:
            remarks.append(f"Cron picks a random time from {fields[at]}, so the grace period covers that range.")
            fields[at] = span[1] or "0"
            delay_s += (int(span[2] or last) - int(fields[at])) * unit_s
    is_valid = re.fullmatch("[0-9]{1,4}", random_delay) and 0 < int(random_delay) <= _MAX_DELAY_MINUTES
    if is_valid and fields != ["@reboot"]:
        remarks.append(f"The grace period includes the {int(random_delay)} minutes of RANDOM_DELAY.")
        delay_s += 60 * int(random_delay)
    return " ".join(fields), delay_s
