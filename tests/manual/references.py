"""Writes the generated reference pages: PYTHONPATH=tests .venv/bin/python tests/manual/references.py

The pages of commands and metrics are built from the command tree and the metric table themselves, never from rendered
help output. They therefore do not depend on the terminal, the environment or the machine. `generated/` builds the rest.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from enum import Enum
from pathlib import Path
from typing import Any

import typer.main
import yaml

from finality.cli.command_table import COMMANDS, PANELS
from finality.cli.main import command_line
from finality.core.metrics import METRIC_DEFINITIONS, MetricDefinition
from manual.generated.chart_values import CHART_PAGE, chart_page
from manual.generated.markdown import escaped, page, paragraphs, table, wrapped
from manual.generated.routes import ROUTES_PAGE, routes_page
from manual.generated.settings import CONFIGURATION_PAGE, with_defaults

ROOT = Path(__file__).resolve().parents[2]
CLI_FOLDER = ROOT / "docs/reference/cli"
METRICS_PAGE = ROOT / "docs/reference/METRICS.md"
ALERT_RULES = ROOT / "deploy" / "monitoring" / "alerts.yaml"

_SHARED_BY = 20  # An option that at least this many commands share is described once.
_COLUMNS = ("Argument or option", "Default", "Description")
_VALUE_NAMES = {"str": "TEXT", "int": "INTEGER", "float": "NUMBER", "Path": "PATH"}
_EXAMPLE = re.compile(r"Examples?:\s*")
_CLI_INTRODUCTION = """\
This reference has the same content as `--help`, which every command accepts. Global options such as `--config` go
before the command name. [Problems](../../PROBLEMS.md#exit-codes) explains the exit codes, and
[the schemas](../../../schemas/cli) describe the output of `--json`."""
_METRICS_INTRODUCTION = """\
Start a service with `--http PORT`, and it serves these Prometheus metrics at the endpoint `/metrics`. Each service
reports only the metrics that apply to it. Counters and histograms start from zero when the process starts.

Besides the labels in the table, every metric has the labels `service` and `site`. Reconcilers, standbys and learners
add `replica`. Under `finality serve`, an ingest that reads another site adds `origin`. No label contains a job key.

Every process also reports `finality_build_info`, which is always 1 and has the label `version`, and the standard
process and Python metrics of the Prometheus client.

The last column lists the [Prometheus alert rules](../../deploy/monitoring/alerts.yaml) that use the metric.
[Problems](../PROBLEMS.md) explains what to do when one of them fires. There is also
[a Grafana dashboard](../../deploy/monitoring/dashboard.json)."""


Row = tuple[str, str, str]


def pages() -> dict[Path, str]:
    """The text of every generated page."""
    root: Any = typer.main.get_command(command_line())
    shared = _shared_options(root)
    found = {
        CLI_FOLDER / "README.md": _overview(root, shared),
        METRICS_PAGE: _metrics(),
        ROUTES_PAGE: routes_page(),
        CHART_PAGE: chart_page(),
        CONFIGURATION_PAGE: with_defaults(CONFIGURATION_PAGE.read_text("utf-8")),
    }
    for name, command in _children(root):
        path = f"finality {name}"
        if _children(command):
            parts = [*_help(command), *_sections(command, path, shared)]
        else:
            parts = _section(command, path, shared)[1:]
        found[CLI_FOLDER / f"{name}.md"] = page(f"# {path}", "[All commands and global options](README.md)", *parts)
    return found


def _shared_options(root: Any) -> list[Row]:
    counts = Counter(_option_rows(root))
    return sorted(row for row, count in counts.items() if count >= _SHARED_BY)


def _option_rows(command: Any) -> Iterator[Row]:
    """The rows of the options of a command and of all its subcommands."""
    yield from map(_option_row, _visible(command, "option"))
    for _, child in _children(command):
        yield from _option_rows(child)


def _children(command: Any) -> list[tuple[str, Any]]:
    """The visible subcommands, in the order of the help output."""
    if not hasattr(command, "commands"):
        return []
    return [(name, command.commands[name]) for name in command.list_commands(None) if not command.commands[name].hidden]


def _overview(root: Any, shared: Sequence[Row]) -> str:
    rows = {name: (f"[{name}]({name}.md)", escaped(command.summary)) for name, command in COMMANDS.items()}
    return page(
        "# Command reference",
        wrapped(_CLI_INTRODUCTION),
        *(
            f"## {title}\n\n" + table(("Command", "Purpose"), [rows[name] for name in names])
            for title, names in PANELS.items()
        ),
        "## Global options",
        *_parameters(root, ()),
        "## Shared options",
        "These options mean the same in every command that lists them as shared.",
        table(_COLUMNS, shared),
    )


def _sections(group: Any, path: str, shared: Sequence[Row]) -> Iterator[str]:
    for name, command in _children(group):
        if _children(command):
            yield from (f"## {path} {name}", *_help(command), *_sections(command, f"{path} {name}", shared))
        else:
            yield from _section(command, f"{path} {name}", shared)


def _section(command: Any, path: str, shared: Sequence[Row]) -> list[str]:
    usage = [path, *(["[OPTIONS]"] if _visible(command, "option") else [])]
    for argument in _visible(command, "argument"):
        usage.append(_argument_name(argument) if argument.required else f"[{_argument_name(argument)}]")
    return [f"## {path}", f"Usage: <code>{' '.join(usage)}</code>", *_help(command), *_parameters(command, shared)]


def _help(command: Any) -> Iterator[str]:
    """The paragraphs of the help text. Examples become shell blocks, so the test of documented commands checks them."""
    for paragraph in (*paragraphs(command.help), *paragraphs(command.epilog)):
        if _EXAMPLE.match(paragraph):
            examples = (example.strip() for example in _EXAMPLE.split(paragraph)[1:])
            yield "\n".join(["```sh", *examples, "```"])
        else:
            yield wrapped(escaped(paragraph))


def _visible(command: Any, kind: str) -> list[Any]:
    return [parameter for parameter in command.params if parameter.param_type_name == kind and not parameter.hidden]


def _parameters(command: Any, shared: Sequence[Row]) -> list[str]:
    rows = [(f"`{_argument_name(argument)}`", *_details(argument)) for argument in _visible(command, "argument")]
    rows += map(_option_row, _visible(command, "option"))
    own = [row for row in rows if row not in shared]
    blocks = [table(_COLUMNS, own)] if own else []
    if names := [re.sub(r" [A-Z]+`", "`", row[0]) for row in rows if row in shared]:
        blocks.append(f"[Shared options](README.md#shared-options): {', '.join(names)}.")
    return blocks


def _option_row(option: Any) -> Row:
    return (_option_name(option), *_details(option))


def _argument_name(argument: Any) -> str:
    return (argument.metavar or argument.name.upper()) + ("..." if argument.nargs == -1 else "")


def _option_name(option: Any) -> str:
    kind = option.bare_type().removeprefix("list[").removesuffix("]").removeprefix("pathlib.")
    value = "" if option.is_flag else f" {option.metavar or _VALUE_NAMES.get(kind, 'VALUE')}"
    return ", ".join(f"`{name}{value}`" for name in (*option.opts, *option.secondary_opts))


def _details(parameter: Any) -> tuple[str, str]:
    """The default and the description."""
    sentences = [escaped(paragraph) for paragraph in paragraphs(parameter.help)]
    if parameter.type_descriptor.is_choice:
        sentences.append(f"Values: {', '.join(map(_literal, parameter.type_descriptor.choices))}.")
    limits = (("Minimum", parameter.min), ("Maximum", parameter.max))
    sentences += [f"{name}: {limit}." for name, limit in limits if limit is not None]
    if parameter.multiple and parameter.param_type_name == "option":
        sentences.append("This option can be repeated.")
    if parameter.envvar:
        sentences.append(f"Environment variable: `{parameter.envvar}`.")
    return _default(parameter), " ".join(sentences)


def _default(parameter: Any) -> str:
    """A default that is computed at run time is left out, because it may depend on the machine."""
    default = parameter.default
    if parameter.required:
        return "required"
    if isinstance(parameter.show_default, str):
        return escaped(parameter.show_default)
    if isinstance(default, bool):
        return "on" if default else ""
    if default is None or default == "" or callable(default) or not parameter.show_default:
        return ""
    return _literal(default)


def _literal(value: Any) -> str:
    return f"`{value.value if isinstance(value, Enum) else value}`"


def _metrics() -> str:
    rules = [rule for group in yaml.safe_load(ALERT_RULES.read_text("utf-8"))["groups"] for rule in group["rules"]]
    rows = [_metric_row(name, METRIC_DEFINITIONS[name], rules) for name in sorted(METRIC_DEFINITIONS)]
    return page(
        "# Metrics reference",
        *map(wrapped, paragraphs(_METRICS_INTRODUCTION)),
        table(("Metric", "Type", "Labels", "Meaning", "Alert rules"), rows),
    )


def _metric_row(name: str, meaning: MetricDefinition, rules: Sequence[dict[str, Any]]) -> tuple[str, ...]:
    series = re.compile(rf"\b{name}(_bucket|_sum|_count)?\b")
    alerts = dict.fromkeys(rule["alert"] for rule in rules if "alert" in rule and series.search(rule["expr"]))
    labels = ", ".join(map(_literal, meaning.labels))
    text = escaped(meaning.text).rstrip(".") + "."
    return f"`{name}`", meaning.kind, labels, text, ", ".join(map(_literal, alerts))


def main() -> None:
    """Write the pages, and delete those of command groups that no longer exist."""
    current = pages()
    CLI_FOLDER.mkdir(exist_ok=True)
    for path in set(CLI_FOLDER.glob("*.md")) - set(current):
        path.unlink()
    for path, text in current.items():
        path.write_text(text, "utf-8", newline="\n")
    print(f"wrote {len(current)} pages")


if __name__ == "__main__":
    main()
