"""Writes the command reference and the metrics reference: .venv/bin/python tests/manual/references.py

The pages are built from the command tree and the metric table themselves, never from rendered help output. They
therefore do not depend on the terminal, the environment or the machine.
"""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterator, Sequence
from enum import Enum
from pathlib import Path
from typing import Any

import typer.main
import yaml

from finality.cli.main import PANELS, command_line
from finality.core.metrics import FIGURES, MetricDefinition

ROOT = Path(__file__).resolve().parents[2]
CLI_FOLDER = ROOT / "docs/reference/cli"
METRICS_PAGE = ROOT / "docs/reference/METRICS.md"
ALERT_RULES = ROOT / "deploy" / "monitoring" / "alerts.yaml"
COMMAND = ".venv/bin/python tests/manual/references.py"
NOTICE = f"<!-- Generated from the code. Do not edit; run {COMMAND} -->"

_WIDTH = 140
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


def pages() -> dict[Path, str]:
    """The text of every generated page."""
    root: Any = typer.main.get_command(command_line())
    found = {CLI_FOLDER / "README.md": _overview(root), METRICS_PAGE: _metrics()}
    for name, command in _children(root):
        path, back = f"finality {name}", "[All commands and global options](README.md)"
        parts = [*_help(command), *_sections(command, path)] if _children(command) else _section(command, path)[1:]
        found[CLI_FOLDER / f"{name}.md"] = _page(f"# {path}", back, *parts)
    return found


def _page(*blocks: str) -> str:
    return "\n\n".join([NOTICE, *blocks]) + "\n"


def _children(command: Any) -> list[tuple[str, Any]]:
    """The visible subcommands, in the order of the help output."""
    if not hasattr(command, "commands"):
        return []
    return [(name, command.commands[name]) for name in command.list_commands(None) if not command.commands[name].hidden]


def _overview(root: Any) -> str:
    rows = {}
    for name, command in _children(root):
        summary = re.split(r"(?<=\.) (?=[A-Z])", _paragraphs(command.help)[0])[0]
        rows[name] = (f"[{name}]({name}.md)", _escaped(summary))
    return _page(
        "# Command reference",
        _wrapped(_CLI_INTRODUCTION),
        *(
            f"## {title}\n\n" + _table(("Command", "Purpose"), [rows[name] for name in names])
            for title, names in PANELS.items()
        ),
        "## Global options",
        *_parameters(root),
    )


def _sections(group: Any, path: str) -> Iterator[str]:
    for name, command in _children(group):
        if _children(command):
            yield from (f"## {path} {name}", *_help(command), *_sections(command, f"{path} {name}"))
        else:
            yield from _section(command, f"{path} {name}")


def _section(command: Any, path: str) -> list[str]:
    usage = [path, *(["[OPTIONS]"] if _visible(command, "option") else [])]
    for argument in _visible(command, "argument"):
        usage.append(_argument_name(argument) if argument.required else f"[{_argument_name(argument)}]")
    return [f"## {path}", f"Usage: <code>{' '.join(usage)}</code>", *_help(command), *_parameters(command)]


def _help(command: Any) -> Iterator[str]:
    """The paragraphs of the help text. Examples become shell blocks, so the test of documented commands checks them."""
    for paragraph in (*_paragraphs(command.help), *_paragraphs(command.epilog)):
        if _EXAMPLE.match(paragraph):
            examples = (example.strip() for example in _EXAMPLE.split(paragraph)[1:])
            yield "\n".join(["```sh", *examples, "```"])
        else:
            yield _wrapped(_escaped(paragraph))


def _paragraphs(text: str | None) -> list[str]:
    return [" ".join(part.split()) for part in re.split(r"\n\s*\n", text or "") if part.strip()]


def _visible(command: Any, kind: str) -> list[Any]:
    return [parameter for parameter in command.params if parameter.param_type_name == kind and not parameter.hidden]


def _parameters(command: Any) -> list[str]:
    rows = [(f"`{_argument_name(argument)}`", *_details(argument)) for argument in _visible(command, "argument")]
    rows += [(_option_name(option), *_details(option)) for option in _visible(command, "option")]
    return [_table(("Argument or option", "Default", "Description"), rows)] if rows else []


def _argument_name(argument: Any) -> str:
    return (argument.metavar or argument.name.upper()) + ("..." if argument.nargs == -1 else "")


def _option_name(option: Any) -> str:
    kind = option.bare_type().removeprefix("list[").removesuffix("]")
    value = "" if option.is_flag else f" {option.metavar or _VALUE_NAMES.get(kind, 'VALUE')}"
    return ", ".join(f"`{name}{value}`" for name in (*option.opts, *option.secondary_opts))


def _details(parameter: Any) -> tuple[str, str]:
    """The default and the description."""
    sentences = [_escaped(paragraph) for paragraph in _paragraphs(parameter.help)]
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
        return _escaped(parameter.show_default)
    if isinstance(default, bool):
        return "on" if default else ""
    if default is None or default == "" or callable(default) or not parameter.show_default:
        return ""
    return _literal(default)


def _literal(value: Any) -> str:
    return f"`{value.value if isinstance(value, Enum) else value}`"


def _metrics() -> str:
    rules = [rule for group in yaml.safe_load(ALERT_RULES.read_text("utf-8"))["groups"] for rule in group["rules"]]
    rows = [_metric_row(name, FIGURES[name], rules) for name in sorted(FIGURES)]
    return _page(
        "# Metrics reference",
        *map(_wrapped, _paragraphs(_METRICS_INTRODUCTION)),
        _table(("Metric", "Type", "Labels", "Meaning", "Alert rules"), rows),
    )


def _metric_row(name: str, meaning: MetricDefinition, rules: Sequence[dict[str, Any]]) -> tuple[str, ...]:
    series = re.compile(rf"\b{name}(_bucket|_sum|_count)?\b")
    alerts = dict.fromkeys(rule["alert"] for rule in rules if "alert" in rule and series.search(rule["expr"]))
    labels, text = ", ".join(map(_literal, meaning.labels)), _escaped(meaning.text).rstrip(".") + "."
    return f"`{name}`", meaning.kind, labels, text, ", ".join(map(_literal, alerts))


def _table(headings: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    lines = [headings, ["---"] * len(headings), *rows]
    return "\n".join("| " + " | ".join(cell.replace("|", "\\|") for cell in line) + " |" for line in lines)


def _escaped(text: str) -> str:
    """Plain text in which Markdown finds no emphasis or HTML. Spans between backticks stay as they are."""
    parts = re.split(r"(`[^`]*`)", text)
    return "".join(part if number % 2 else re.sub(r"([*<])", r"\\\1", part) for number, part in enumerate(parts))


def _wrapped(text: str) -> str:
    return textwrap.fill(" ".join(text.split()), _WIDTH, break_long_words=False, break_on_hyphens=False)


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
