"""Defines the command record, and decodes and validates it."""

from __future__ import annotations

import re

import msgspec

from finality.core.hashing import MAX_INT
from finality.core.log.accept_input import MAX_COMMAND, read_epoch_command
from finality.core.log.genesis import Voters

MAX_DEPTH = 64
_MAX_NAME = 256  # characters


_TOPIC_ID = re.compile(r"[!-~]{1,249}")


_TENANT = re.compile(r"[ -.0-~]{1,504}")
_ACTION = re.compile(r"[!-~]{1,253}")
_BRACKETS = re.compile(rb'"(?:[^"\\]|\\.)*"|[\[\]{}]')


class CommandRecord(msgspec.Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True):
    """The value of a command record. `op` determines which fields are used:

    - contract: `document`. With `if_version`, it applies only if that is the contract's latest version ("" = new).
    - contract-delete: `tenant`, `name`
    - voters: `sites`
    - fold: `fold`
    - epoch: `site`, `generation` (its number is 0)
    - namespace: `namespace`
    - quarantine, release: `job`
    - gap: `topic`, `partition`, `since`, `upto`

    Fold version 3 adds these:

    - close: `job` (keys separated by line feeds)
    - limit: `tenant`, `upto` (0 = no limit)
    - rerun: `job`, `name` (the action, a line feed, and the requester), `upto` (seconds until the request expires)
    - rollout: `document`, `upto` (percent), `job` (its plan)
    - rollout-end: `tenant`, `name`, `job` (the reason)

    Fold version 7 adds these:

    - gap: `job` (the scope of the jobs whose reports the topic can hold, as in a tick)
    - rename: `tenant`, `name` (of a series), `job` (its new name, or "" to free the name)
    """

    epoch: int
    number: int
    op: str
    document: msgspec.Raw = msgspec.Raw()
    fold: int = 0
    generation: int = 0
    if_version: str | None = None
    job: str = ""
    name: str = ""
    namespace: str = ""
    partition: int = 0
    since: int = 0
    site: str = ""
    sites: tuple[Voters, ...] = ()
    tenant: str = ""
    topic: str = ""
    upto: int = 0


_decoder = msgspec.json.Decoder(CommandRecord)


def decode_command(value: bytes) -> CommandRecord | None:
    """Decode a command record's value, or return None if it is invalid.

    It must be UTF-8 and nested at most `MAX_DEPTH` levels deep, because the parser's depth limit differs between Python
    versions and all replicas must agree on what is valid. Only a contract may exceed `MAX_COMMAND` bytes.
    """
    try:
        value.decode()
        if _is_deep(value):
            return None
        command = _decoder.decode(value)
    except msgspec.DecodeError, UnicodeDecodeError:
        return None
    if command.op == "epoch":
        return command if read_epoch_command(value) is not None else None
    return command if command.op == "contract" or len(value) <= MAX_COMMAND else None


def is_gap(command: CommandRecord) -> bool:
    """Whether a gap command has a valid source partition (topic ID and number) and lost range `since` <= x < `upto`."""
    return (
        _TOPIC_ID.fullmatch(command.topic) is not None
        and 0 <= command.partition < 10**9
        and 0 <= command.since < command.upto <= MAX_INT
    )


def is_limit(command: CommandRecord) -> bool:
    """Whether a limit command has a valid tenant, spelled as in job keys, and a valid number of open jobs."""
    return _TENANT.fullmatch(command.tenant) is not None and 0 <= command.upto <= MAX_INT


def is_rename(command: CommandRecord) -> bool:
    """Whether a rename command has a valid tenant, spelled as in job keys, and two different names."""
    has_names = 0 < len(command.name) <= _MAX_NAME and len(command.job) <= _MAX_NAME and command.name != command.job
    return _TENANT.fullmatch(command.tenant) is not None and has_names


def is_rerun(command: CommandRecord) -> bool:
    """Whether a rerun command has a valid action, a requester, and an expiry of at most 30 days."""
    action, _, requester = command.name.partition("\n")
    return _ACTION.fullmatch(action) is not None and 0 < len(requester) <= 200 and 0 < command.upto <= 30 * 86_400


def _is_deep(value: bytes) -> bool:
    if value.count(b"{") + value.count(b"[") <= MAX_DEPTH:
        return False
    depth = 0
    for token in _BRACKETS.findall(value):
        if token in b"[{":
            depth += 1
            if depth > MAX_DEPTH:
                return True
        elif token in b"]}":
            depth -= 1
    return False
