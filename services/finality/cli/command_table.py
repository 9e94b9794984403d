"""The table of all commands, and the help page that lists them. The page loads neither the commands nor Typer."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple


class Command(NamedTuple):
    """A command or group, which is the attribute `attribute` of a module in this package."""

    module: str
    attribute: str
    summary: str


PURPOSE = "Track how every job ended, check it against its contract, and prove the result."
EXAMPLE = "Example: finality sources check events.ndjson"
OPTIONS = {
    "--config": "Configuration file. Default: FINALITY_CONFIG, then that of the site running in this folder.",
    "--debug": "Show a stack trace for errors.",
    "--no-color": "Disable colours, like NO_COLOR=1.",
    "--version": "Show the version.",
    "--install-completion": "Install completion for the current shell.",
    "--show-completion": "Print the completion script for the current shell.",
    "--help": "Show this message and exit.",
}
PANELS: Mapping[str, Mapping[str, Command]] = {
    "Get started": {
        "demo": Command("demo", "demo", "Run the whole pipeline on real data, then run a failover drill."),
        "serve": Command("serve", "serve", "Run a whole site in one process."),
        "exec": Command("exec", "exec_command", "Run a command and report how it ended."),
    },
    "Sources": {
        "sources": Command("sources", "app", "List the supported source formats and check files against them."),
        "replay": Command("replay", "replay", "Send recorded events to a source topic."),
        "dead-letters": Command("dead_letters", "app", "List, inspect and replay records that could not be processed."),
        "interfaces": Command("interfaces", "app", "Find out what a change of a producer's schema would break."),
        "kubernetes": Command("kubernetes", "app", "Maintain a Kubernetes cluster that Finality watches."),
    },
    "Contracts": {
        "contracts": Command("contracts", "app", "Check, apply and inspect what jobs must achieve."),
        "diff": Command("folders", "diff", "Show what 'finality apply' would change."),
        "apply": Command("folders", "apply", "Apply the contracts, Sources and policies in a folder."),
        "rollouts": Command("rollouts", "app", "Roll out a changed contract step by step, or check a new release."),
    },
    "Monitor": {
        "jobs": Command("jobs_group", "app", "List and inspect jobs: outcomes, unmet requirements and proofs."),
        "series": Command("series", "app", "List, monitor, describe, pause, rename, retire and share recurring jobs."),
        "alerts": Command("alerts", "app", "List, explain, acknowledge, silence, close and test job alerts."),
        "actions": Command("actions", "app", "Check, test and pause the actions that follow a miss."),
        "causes": Command("causes", "causes", "Rank what the runs that missed their contract have in common."),
        "report": Command("report", "report", "Report how each contract fared against its objective in a period."),
        "summaries": Command("summaries", "app", "Set, list and preview daily and weekly summaries."),
    },
    "Capacity": {
        "agent": Command("agent", "agent", "Measure and protect the jobs on this node, and stop those that hang."),
        "fleets": Command("fleets", "app", "Inspect and stop autoscaled fleets of workers."),
        "decisions": Command("decisions", "app", "Explain scaling and placement decisions."),
    },
    "Operate": {
        "setup": Command("setup", "app", "Create and check topics, permissions and keys."),
        "config": Command("config", "app", "Validate the configuration file."),
        "run": Command("run", "run", "Run one service in the foreground."),
        "api": Command("api", "app", "Manage access to the HTTP API."),
        "audit": Command("audit", "audit", "List who changed what, or reran a job."),
    },
    "Recover": {
        "backup": Command("backup", "backup", "Back up the local site that runs in this folder."),
        "restore": Command("backup", "restore", "Restore the backup of a local site into this folder."),
        "site": Command("site", "app", "Show site status, change sites and voters, and switch the active site."),
        "drills": Command("drills", "app", "Run failover drills and verify their signed reports."),
        "verify": Command("verify", "verify", "Check that the certified log matches its input."),
        "archive": Command("archive", "app", "Keep the logs and state snapshots in a folder or bucket."),
    },
    "Develop": {
        "stack": Command("stack", "app", "Run local Kafka clusters and Redis for development."),
        "simulate": Command("simulate", "simulate", "Test the services against faults in a deterministic simulation."),
    },
}
COMMANDS: Mapping[str, Command] = {name: command for panel in PANELS.values() for name, command in panel.items()}


def show_help() -> None:
    """Print the help of `finality` itself, in the style of the commands' own help."""
    from rich.console import Console
    from rich.padding import Padding
    from rich.panel import Panel
    from rich.table import Table
    from rich.text import Text

    console = Console(highlight=False, markup=False, emoji=False)
    usage = Text.assemble(("Usage: ", "yellow"), ("finality [OPTIONS] COMMAND [ARGS]...", "bold"))
    console.print(Padding(Text("\n\n").join([usage, Text(PURPOSE), Text(EXAMPLE, "dim")]), 1))
    summaries = {title: {name: row.summary for name, row in panel.items()} for title, panel in PANELS.items()}
    for title, rows in ({"Options": OPTIONS} | summaries).items():
        table = Table.grid(padding=(0, 2))
        table.add_column(style="bold cyan", no_wrap=True, min_width=max(map(len, COMMANDS)))
        for name, text in rows.items():
            table.add_row(name, text)
        console.print(Panel(table, title=Text(title), title_align="left", border_style="dim"))
