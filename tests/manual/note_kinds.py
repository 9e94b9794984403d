"""Writes the reference of notes from the declared collections."""

from __future__ import annotations

from textwrap import fill

from finality.components.stored_state import NOTES, OTHER, TOPICS
from support.notes.declared import declared_collections
from support.tree import ROOT

PAGE = ROOT / "docs/internals/NOTES.md"
COMMAND = "PYTHONPATH=tests .venv/bin/python -m manual.note_kinds"
_TEXT = """\
# Notes

<!-- Generated from the code. Do not edit; run {command} -->

Notes hold the state that is not part of the certified log, such as tokens, silences and job alerts. Each site keeps
all of them in a compacted topic, and the latest write to a key wins at every site. Services also replicate kinds that
they do not know.

A deleted note leaves a marker without contents for 400 days, so that an older copy at another site cannot restore it.
Changes to an audited kind appear in the [audit trail](../operate/AUDIT.md).

| Key | Contents | Retention | Limit | Audited |
| --- | --- | --- | --- | --- |
{rows}

## Limits

At a limit, Finality rejects new notes of that kind, and still changes and deletes existing ones. A command or request
fails with an error. An agent's report is accepted, and the API logs what it could not store. Finality never evicts a
note, and replication ignores the limits, so concurrent writers can exceed one. The state of job alerts and actions
has no limit, because it must not be lost. Each tenant gets
[a share](../reference/LIMITS.md#shares-of-site-wide-limits) of a site-wide limit.

{remarks}

## Failover and restore

This table covers all stored state, including the topics. See [Failover](../recover/TAKEOVER.md) and
[Restore a site](../recover/VERIFY.md#restore-a-site) for the procedures.

| State | In a failover | In a restore |
| --- | --- | --- |
{states}
"""


def page() -> str:
    """The text of the page."""
    rows = []
    remarks = []
    for one in declared_collections():
        limit = f"{one.limit.maximum:,}{' per tenant' * one.limit.per_tenant}" if one.limit else "None"
        audited = "Yes" if one.audit or one.is_audited_by_writer else "No"
        rows.append(f"| `{one.kind}/{one.key}` | {one.about} | {one.expiry.text} | {limit} | {audited} |")
        if one.limit and one.limit.remark:
            remarks.append(fill(f"- `{one.kind}`: {one.limit.remark}", 140, subsequent_indent="  "))
    named = [
        (f"{title}: `{row.kinds.replace(' ', '`, `')}`", row)
        for title, table in (("Topics", TOPICS), ("Notes", NOTES))
        for row in table
    ]
    named += [(row.kinds, row) for row in OTHER]
    states = "\n".join(f"| {name} | {row.failover} | {row.restore or 'Left out'} |" for name, row in named)
    return _TEXT.format(states=states, command=COMMAND, rows="\n".join(rows), remarks="\n".join(remarks))


if __name__ == "__main__":
    PAGE.write_text(page(), "utf-8", newline="\n")
