"""Finds the steps of a line whose failure is not the job's, and those that the user should check."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise

from finality.features.contracts.crontabs.launchers import launched_by
from finality.features.contracts.crontabs.roles import is_chore, role_of
from finality.features.contracts.crontabs.shell import Command, commands_in

__all__ = ["checks_for", "excused_steps", "jobs_in"]

_GUARD = (
    "CHECK: if a test before '&&' fails, the job does not run, but the run counts as a success. To get an alert "
    "instead, add '|| exit 1' after the job in the original line, and run this command again."
)
_SKIPPED = "CHECK: if the test before '||' succeeds, the job does not run, but the run counts as a success."
_FOLDER = "CHECK: the job runs even if 'cd' fails, and only its own exit code counts. Write '&&' after 'cd' to stop it."
_FALLBACK = (
    "CHECK: a failure before '||' is reported even if the command after it succeeds. If that command is a second try, "
    "move both into a script."
)
_RETRY = "The command after '||' is taken to be a second try, so the run succeeds if that try does."


def jobs_in(commands: list[Command]) -> list[Command]:
    """The commands that do the line's work. A chore such as `rm` is one only if there is no other."""
    work = [command for command in commands_in(commands) if role_of(command) == "work"]
    return [command for command in work if not is_chore(command)] or work


def excused_steps(commands: list[Command]) -> set[Command]:
    """The commands that may fail in a healthy run: tries that are repeated, and steps that no job depends on."""
    jobs = set(jobs_in(commands))
    retried = {one for steps in _all_lists(commands) for one, after in pairwise(steps) if _is_retried(one, after)}
    return retried | set(_side_steps(commands, jobs, is_needed=False) if jobs else ())


def checks_for(commands: list[Command]) -> list[str]:
    """Comments on where the reported result may not be the one that the user expects."""
    jobs = set(jobs_in(commands))
    excused = excused_steps(commands)
    found = []
    for steps in _all_lists(commands):
        for at, step in enumerate(steps):
            later = steps[at + 1 :]
            if step.then == "&&" and _ends_in_test(step) and _has_job(later, jobs) and not _fails_otherwise(steps[at:]):
                found.append(_GUARD)
            elif step.then == "||" and _ends_in_test(step) and _has_job(later[:1], jobs):
                found.append(_SKIPPED)
            elif step.program == "cd" and step.then == ";" and step in excused:
                found.append(_FOLDER)
            elif step.then == "||" and _has_job([step], jobs) and _has_job(later[:1], jobs):
                found.append(_RETRY if step in excused else _FALLBACK)
    return list(dict.fromkeys(found))


def _lists(commands: list[Command]) -> Iterator[list[Command]]:
    """The parts between `;` and `&`."""
    start = 0
    for end, command in enumerate(commands, 1):
        if command.then in (";", "&") or end == len(commands):
            yield commands[start:end]
            start = end


def _all_lists(commands: list[Command]) -> Iterator[list[Command]]:
    yield from _lists(commands)
    for command in commands:
        yield from _all_lists(command.inner)


def _has_job(steps: list[Command], jobs: set[Command]) -> bool:
    return not jobs.isdisjoint(commands_in(steps))


def _side_steps(commands: list[Command], jobs: set[Command], is_needed: bool) -> Iterator[Command]:
    """Yield the steps that no job depends on.

    `is_needed` is whether a job depends on the exit code of these commands, which is that of their last list.
    """
    for steps in _lists(commands):
        for at, step in enumerate(steps):
            if step.then == "||":
                matters = any(one.program == "exit" for one in commands_in(steps[at + 1 : at + 2]))
            else:
                matters = _has_job([*steps[:at], *steps[at + 1 :]], jobs) or (is_needed and steps[-1] is commands[-1])
            if step.inner:
                yield from _side_steps(step.inner, jobs, matters)
            elif not matters and step not in jobs and (role_of(step) == "setup" or is_chore(step)):
                yield step


def _is_retried(first: Command, after: Command) -> bool:
    """Whether `first || after` always repeats a failed command, perhaps after a pause or with more arguments."""
    if first.then != "||" or not first.words or role_of(first) != "work":
        return False
    tried = launched_by(first.words)
    for step in commands_in([after]):
        again = launched_by(step.words)
        if list(again.words[: len(tried.words)]) == list(tried.words) and again.place == tried.place:
            return True
        if role_of(step) != "helper" or step.program in ("exit", "exec") or step.then == "||":
            break
    return False


def _ends_in_test(step: Command) -> bool:
    return role_of(list(commands_in([step]))[-1]) == "test"


def _fails_otherwise(steps: list[Command]) -> bool:
    """Whether a command after `||` exits with an error."""
    handlers = [after for one, after in pairwise(steps) if one.then == "||"]
    return any(one.program == "exit" and one.words[1:] != ["0"] for one in commands_in(handlers))
