"""The help and usage errors of `finality exec`. `main.run` starts a valid call without Typer."""

from __future__ import annotations

from typing import Annotated

import typer

from finality.core.errors import UsageError
from finality.features.scripts.arguments import Arguments


def exec_command(
    command: Annotated[list[str] | None, typer.Argument(help="The command and its arguments, after --.")] = None,
    name: Annotated[str, typer.Option(help="The script's name. Runs with the same name form one series.")] = "",
    tenant: Annotated[str, typer.Option(help="Default: FINALITY_TENANT, then the token's only tenant.")] = "",
    timeout: Annotated[str, typer.Option(help="Send SIGTERM after this time, such as 30m, and exit with 124.")] = "",
    kill_after: Annotated[str, typer.Option(help="Send SIGKILL this long after that SIGTERM.")] = "10s",
    no_tail: Annotated[bool, typer.Option("--no-tail", help="Do not capture or report any output.")] = False,
    flush: Annotated[bool, typer.Option("--flush", help="Only send the reports that wait in the spool.")] = False,
    label: Annotated[list[str] | None, typer.Option(help="A label of the run, as NAME=VALUE. Repeatable.")] = None,
    retry: Annotated[
        str, typer.Option(help="Report this as the next attempt of the run with this ID, which its page shows.")
    ] = "",
    attempts: Annotated[
        str, typer.Option(metavar="N", help="Run a failing command up to this many times in all, at most 10.")
    ] = "1",
    retry_delay: Annotated[str, typer.Option(help="Wait this long before each further attempt.")] = "10s",
) -> None:
    """Run a command and report how it ended.

    The report goes to the API at FINALITY_URL, with the token in FINALITY_TOKEN. Separate the URLs of several sites
    with commas.

    The command runs even if Finality is unreachable. The report is then sent in the background, or by the next call.

    Example: finality exec --name backup -- ./backup.sh
    """
    from finality.features.scripts import command as script

    if flush:
        if command or name:
            raise UsageError("--flush runs no command; leave out the command and --name")
        script.flush(tenant)
        return
    if not command or not name:
        missing = "option '--name'" if command else "argument 'command'"
        raise UsageError(f"Missing {missing}; use it as in 'finality exec --name backup -- ./backup.sh'")
    arguments = Arguments(
        command, name, tenant, timeout, kill_after, no_tail, tuple(label or ()), retry, attempts, retry_delay
    )
    raise typer.Exit(script.execute(arguments))
