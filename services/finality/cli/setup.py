"""`finality setup`: create and check the topics, the genesis record and the permissions at every configured site."""

from __future__ import annotations

from enum import StrEnum
from pathlib import Path
from typing import Annotated

import typer

from finality.cli.context import context_of
from finality.cli.output import AsJson, show_json, show_table
from finality.core.errors import Failed, UsageError
from finality.core.hashing import stream_id
from finality.core.names import PLAIN_TOPICS
from finality.core.plurals import counted
from finality.core.results.output_record import Projected
from finality.formats.text_files import read_text_file
from finality.kafka.output_resume import resume_plain
from finality.kafka.setup import create_topics as admin
from finality.kafka.setup.retention import retention_differences
from finality.redis.acl_users import FAILOVER_USER, READERS, acl_lines, failover_lines, reader_line
from finality.runtime.stderr_messages import note
from finality.site.check_servers import check_servers, told_limits
from finality.site.jobs import entries_left
from finality.site.open_site import open_site, vote_store_names
from finality.site.setup import (
    apply_setup,
    grant_rights,
    lacking_rights,
    planned_rights,
    planned_topics,
    sites_of,
    source_names,
)
from finality.site.voter_keys import make_key, public_key

__all__ = ["app", "apply_setup"]

app = typer.Typer(no_args_is_help=True, help="Create and check topics, permissions and keys.")


Principals = Annotated[
    list[str] | None, typer.Option("--principal", help="SERVICE=PRINCIPAL. Default: User:NAMESPACE-SERVICE.")
]


class LogTime(StrEnum):
    """What advances log time: clock ticks, or the timestamps of events."""

    TICKS = "ticks"
    EVENTS = "events"


@app.command()
def apply(
    ctx: typer.Context,
    partitions: Annotated[int | None, typer.Option(help="Number of input partitions. Default: 8.")] = None,
    log_time: Annotated[
        LogTime | None,
        typer.Option(help="Source of log time: ticks (the default), or events for replays of recorded data."),
    ] = None,
    active: Annotated[str | None, typer.Option(help="Site that is active first. Default: primary.")] = None,
    memory_days: Annotated[
        int | None, typer.Option(help="Days for which finished jobs are remembered. Default: 30.")
    ] = None,
    max_finished: Annotated[
        int | None,
        typer.Option(help="Finished jobs that a partition remembers at most. Default: 10000000.", min=1, max=10**8),
    ] = None,
    acls: Annotated[bool, typer.Option("--acls", help="Also create the Kafka ACLs for each service.")] = False,
    principal: Principals = None,
    no_create: Annotated[
        bool, typer.Option("--no-create", help="Do not create topics; wait for an administrator to create them.")
    ] = False,
    json: AsJson = False,
) -> None:
    """Create the topics and the genesis record at every site. It is safe to run this again.

    The first five options cannot be changed later, and an existing installation supplies those that you leave out. A
    site that is new in the configuration is added as with 'finality site add'. Topics with one replica are set to flush
    every record to disk.

    Example: finality setup apply --partitions 8
    """
    context = context_of(ctx)
    mode = log_time and log_time.value
    done = apply_setup(context, partitions, mode, active, memory_days, creates=not no_create, max_finished=max_finished)
    granted = grant_rights(context, _principals(principal)) if acls else {}
    created = sum(len(topics) for topics in done.created.values())
    if json:
        rights = {site: [str(grant) for grant in grants] for site, grants in granted.items()}
        made = {"created": done.created, "genesis": done.record.value.decode(), "written": done.written}
        show_json({**made, "granted": rights} if acls else made)
    else:
        genesis = done.record.genesis
        rules = f", {counted(sum(map(len, granted.values())), 'access rule')}" if acls else ""
        note(
            f"{counted(created, 'topic')}{rules} created; genesis {genesis.nonce[:8]}, "
            f"{counted(genesis.partitions, 'partition')}"
        )


@app.command()
def plan(
    ctx: typer.Context,
    partitions: Annotated[int, typer.Option(help="Number of input partitions.")] = 8,
    generation: Annotated[int, typer.Option(help="Topic generation; see 'finality site failback'.", min=1)] = 1,
    principal: Principals = None,
    json: AsJson = False,
) -> None:
    """Print the topics and ACLs that 'setup apply --acls' would create. Contacts no server.

    Example: finality setup plan --json
    """
    context = context_of(ctx)
    topics = planned_topics(context, partitions, generation)
    grants = planned_rights(context, _principals(principal), generation)
    if json:
        rows = [
            {"name": row.name, "partitions": row.partitions, "replicas": row.replication, "options": row.config}
            for row in topics
        ]
        rules = [{"principal": grant.principal, **grant.right._asdict()} for grant in grants]
        show_json({"topics": rows, "rights": rules})
        return
    for row in topics:
        options = " ".join(f"{name}={value}" for name, value in row.config.items())
        typer.echo(f"topic {row.name} partitions={row.partitions} replicas={row.replication} {options}")
    for grant in grants:
        typer.echo(f"allow {grant}")


@app.command()
def key(
    file: Annotated[Path, typer.Argument(help="Private key file. It is created if it does not exist.")],
) -> None:
    """Print a voter's public key. Creates the private key if the file does not exist.

    Example: finality setup key r1.pem
    """
    if not file.exists():
        make_key(file)
    typer.echo(public_key(file))


@app.command("redis-users")
def redis_users(
    ctx: typer.Context,
    passwords: Annotated[
        Path,
        typer.Argument(help="File with one line 'NAME PASSWORD' for each voter and for 'reader'."),
    ],
    site: Annotated[str, typer.Option(help="Site that the voters belong to.")] = "primary",
) -> None:
    """Print a Redis ACL file in which each voter can write only its own votes.

    Passwords are printed as hashes. The user 'reader' is for commands, the API and other sites.
    The optional user 'failover' is a reader that may also write the lease of the automatic failover.

    Example: finality setup redis-users voters.txt
    """
    try:
        rows = [line.split() for line in read_text_file(passwords).splitlines() if line.strip()]
    except OSError as error:
        raise UsageError(f"{passwords} cannot be read: {error}") from None
    if not rows or any(len(row) != 2 for row in rows):
        raise UsageError(f"{passwords}: each line must have the form 'VOTER PASSWORD'")
    handle = open_site(context_of(ctx), site)
    names = vote_store_names(handle)
    voters = dict(rows)
    free = voters.keys() - set(handle.context.site(site).voters)  # A voter may have the name of another user.
    if "projector" in free:  # It would otherwise get the rights of a voter.
        raise UsageError(f"{passwords}: the projector needs no Redis user; delete its line")
    readers = {name: voters.pop(name) for name in READERS if name in free}
    lines = acl_lines(names, site, voters, reads_time=True)
    lines += [reader_line(names, site, name, password) for name, password in readers.items()]
    if FAILOVER_USER in readers or handle.context.failover.is_on:
        lines = failover_lines(names, site, lines, [*voters, FAILOVER_USER])
    typer.echo("\n".join(lines))


def _principals(rows: list[str] | None) -> dict[str, str]:
    wrong = [row for row in rows or () if "=" not in row]
    if wrong:
        raise UsageError(f"--principal {wrong[0]}: use SERVICE=PRINCIPAL, such as ingest=User:ingest")
    return dict(row.split("=", 1) for row in rows or ())


@app.command()
def check(
    ctx: typer.Context,
    acls: Annotated[bool, typer.Option("--acls", help="Also check the Kafka ACLs of each service.")] = False,
    principal: Principals = None,
    json: AsJson = False,
) -> None:
    """Compare topics, settings and servers with the plan.

    It also lists the topics that another site retains for longer, which does not change the exit code.

    Exits with 1 if something differs from the plan, and 2 if 'setup apply' has not been run yet.

    Example: finality setup check
    """
    context = context_of(ctx)
    rows: list[tuple[str, ...]] = []
    absent: UsageError | None = None
    sites = sites_of(context)
    for name, site in sites.items():
        found = []
        try:
            found += admin.check(site, optional_sources=source_names(context))
            found += check_servers(context, name)
        # Usually the site is not set up yet. Report the findings so far, and still check the servers.
        except UsageError as error:
            absent = absent or error
            found += told_limits(context, name)
        rows += [(name, *difference) for difference in found]
    for name, grants in lacking_rights(context, _principals(principal)).items() if acls else ():
        rows += [(name, grant.principal, str(grant.right), "missing", "allowed") for grant in grants]
    between = retention_differences(sites, source_names(context)) if len(sites) > 1 else []
    if json:
        show_json({"differences": [[str(cell) for cell in row] for row in rows], "between_sites": between})
    elif rows or between:
        show_table(("site", "topic", "setting", "found", "wanted"), [*rows, *between])
    elif absent is None:
        note("all topics are as planned")
    if between:
        note("warning: the sites' retention differs, so a takeover would change it; set the same value at every site")
    if absent is not None:
        raise absent
    if rows:
        raise Failed(
            f"found {counted(len(rows), 'difference')} from the plan; correct the settings, or change the configuration"
        )


@app.command()
def resume(
    ctx: typer.Context,
    topic: Annotated[str, typer.Argument(help=f"Output topic: {', '.join(PLAIN_TOPICS)}.")],
    partition: Annotated[int, typer.Option(help="The empty partition.", min=0)],
    after: Annotated[int, typer.Option(help="Last index (header fn-index) that the topic's consumers read.", min=1)],
    site: Annotated[str, typer.Option(help="Site from the configuration.")] = "primary",
) -> None:
    """Let the projector resume writing to an emptied output topic (TAIL_GONE).

    It continues after the last index that the topic's consumers read.

    Example: finality setup resume outcomes --partition 2 --after 1043
    """
    handle = open_site(context_of(ctx), site)
    if topic not in PLAIN_TOPICS or partition >= handle.genesis.partitions:
        raise UsageError(
            f"{topic} partition {partition} does not exist; the output topics are {', '.join(PLAIN_TOPICS)}"
        )
    seen = None
    last = 0
    for attested in entries_left(handle, partition):
        last = max(last, attested.number)
        if last == after:
            seen = attested
            break
    if seen is None:
        state = (
            f"has no index {after} yet; its certified log ends at {last}"
            if after > last
            else f"no longer contains index {after}"
        )
        raise UsageError(f"partition {partition} {state}")
    name = handle.names.topic(topic)
    mark = Projected(seen, "mark", "", 0, "", True).out(partition, stream_id(handle.genesis_value, partition), None)
    resume_plain(handle.kafka, name, partition, handle.names.transactional_id("projector", topic, partition), mark)
    note(f"{name} partition {partition} resumes after index {after}")
