"""Determines whether the commands that only the old site received were repeated or superseded. It does no I/O.

After a failover, all commands that were in effect are applied again at the new site. A command there on the same
subject may therefore be older than the old site's last one. It supersedes that one only if its content was never in
effect at the old site, or if it is not the new site's first command on that subject.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from finality.core.log.commands import decode_command
from finality.core.log.control_topic import Numbered
from finality.core.log.reissued_commands import bare, contract_named, matter_of
from finality.site.fork.unreplicated_records import Orphan

_VERBS = {
    "contract": "apply the contract",
    "contract-delete": "remove the contract",
    "rollout": "start or advance the rollout of",
    "rollout-end": "end the rollout of",
    "voters": "set the voters",
    "fold": "switch to fold version",
    "namespace": "set the namespace",
    "limit": "set the job limit of",
    "rename": "rename the series",
    "gap": "accept the gap in",
}


def describe_command(value: bytes) -> str:
    """Say what a command did, so that an operator can repeat it."""
    command = decode_command(value)
    if command is None:
        return "a command that this release cannot read"
    if command.op in ("contract", "rollout"):
        subject = "/".join(contract_named(command) or ())
    elif command.op in ("contract-delete", "rollout-end"):
        subject = f"{command.tenant}/{command.name}"
    elif command.op == "rename":
        subject = f"{command.tenant}/{command.name}" + (f" to {command.job}" if command.job else " with --undo")
    else:
        subject = command.job.replace("\n", ", ") or command.tenant or command.topic or command.namespace
    return f"{_VERBS.get(command.op, command.op)} {subject or command.fold or ''}".rstrip()


def find_commands(orphans: Iterable[Orphan], before: Sequence[Numbered], given: Sequence[Numbered]) -> None:
    """Mark each command that only the old site has as resolved if the new site has repeated or superseded it.

    `before` has the commands of the old site's control topic, and `given` those of the new site since its epoch
    started.
    """
    for orphan in orphans:
        command = bare(orphan.value)
        placed = decode_command(orphan.value)
        if command is None or placed is None:
            continue
        matter = matter_of(command)
        earlier = [row for row in before if row.place < (placed.epoch, placed.number)]
        held = [known for row in earlier if (known := bare(row.value)) is not None and matter_of(known) == matter]
        rows = [(row.place, known) for row in given if (known := bare(row.value)) and matter_of(known) == matter]
        same = [place for place, known in rows if known == command]
        later = [place for place, known in rows if known not in held] or [place for place, _ in rows[1:]]
        if same or later:
            orphan.fate, orphan.command = "COMMAND", (same or later)[-1]
