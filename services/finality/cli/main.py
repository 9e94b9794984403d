"""The `finality` command: sub-commands, global options, and the one place where errors become lines and exit codes.

Exit codes: 0 done; 1 failed as reported; 2 wrong usage or settings; 3 a dependency cannot be reached; 4 integrity
fault, never restart automatically; 5 fenced.
"""

from __future__ import annotations

import codecs
import gc
import os
import sys
from collections.abc import Mapping, Sequence
from importlib import import_module
from io import TextIOWrapper
from typing import TYPE_CHECKING

from finality.core.errors import FinalityError

if TYPE_CHECKING:
    import typer

__all__ = ["COMMANDS", "PANELS", "command_line", "run"]

# The panels of the help, in order. Each command has its module in this package and its attribute in that module.
PANELS: Mapping[str, Mapping[str, tuple[str, str]]] = {
    "Get started": {
        "demo": ("demo", "demo"),
        "serve": ("serve", "serve"),
        "exec": ("exec", "exec_command"),
    },
    "Sources": {
        "sources": ("sources", "app"),
        "replay": ("replay", "replay"),
        "dead-letters": ("dead_letters", "app"),
        "interfaces": ("interfaces", "app"),
        "kubernetes": ("kubernetes", "app"),
    },
    "Contracts": {
        "contracts": ("contracts", "app"),
        "diff": ("folders", "diff"),
        "apply": ("folders", "apply"),
        "rollouts": ("rollouts", "app"),
    },
    "Monitor": {
        "jobs": ("jobs", "app"),
        "series": ("series", "app"),
        "alerts": ("alerts", "app"),
        "actions": ("actions", "app"),
        "causes": ("causes", "causes"),
        "report": ("report", "report"),
    },
    "Capacity": {
        "agent": ("agent", "agent"),
        "fleets": ("fleets", "app"),
        "decisions": ("decisions", "app"),
    },
    "Operate": {
        "setup": ("setup", "app"),
        "config": ("config", "app"),
        "run": ("run", "run"),
        "api": ("api", "app"),
        "audit": ("audit", "audit"),
    },
    "Recover": {
        "site": ("site", "app"),
        "drills": ("drills", "app"),
        "verify": ("verify", "verify"),
        "archive": ("archive", "app"),
    },
    "Develop": {
        "stack": ("stack", "app"),
        "simulate": ("simulate", "simulate"),
    },
}
COMMANDS: Mapping[str, tuple[str, str]] = {name: place for panel in PANELS.values() for name, place in panel.items()}

# This command works through the API, but the module of its group loads the clients of Kafka and Redis.
_OWN_MODULES = {("site", "status"): "site_status"}


def command_line(only: str = "", subcommand: str = "") -> typer.Typer:
    """All commands, or only the one whose name is given, because the clients of Kafka and Redis are slow to load."""
    import typer

    from finality.cli.root import root

    app = root(COMMANDS)
    for name, (module, attribute) in COMMANDS.items():
        if only in COMMANDS and name != only:
            continue
        module = _OWN_MODULES.get((only, subcommand), module)
        found = getattr(import_module(f"finality.cli.{module}"), attribute)
        panel = next(title for title, names in PANELS.items() if name in names)
        if isinstance(found, typer.Typer):
            app.add_typer(found, name=name, rich_help_panel=panel)
        elif name == "exec":  # Options after the user's command belong to that command.
            app.command(name, rich_help_panel=panel, context_settings={"allow_interspersed_args": False})(found)
        else:
            app.command(name, rich_help_panel=panel)(found)
    return app


def run() -> None:
    """Entry point of the `finality` script. Never returns; see the exit codes above. Ctrl-C: 130, as shells have it."""
    _exec_directly(sys.argv[1:])
    import typer

    code = 1
    codecs.register_error(_escaped.__name__, _escaped)
    if isinstance(sys.stdout, TextIOWrapper):
        sys.stdout.reconfigure(errors=_escaped.__name__)
    try:
        code = _loaded(*_command_words(sys.argv[1:]))(standalone_mode=False, prog_name="finality") or 0
        sys.stdout.flush()
    except FinalityError as error:
        code = _say(str(error), error.exit_code)
    except typer.TyperException as error:
        code = _say_usage(error)
    except typer.Abort:
        code = _say("stopped", 130)
    except KeyboardInterrupt:
        code = 130
    except SystemExit as end:  # completion ends so; and a pipe that broke within a command, whose code would be 1
        code = 0 if isinstance(end.__context__, BrokenPipeError) else _code_of(end)
    except BrokenPipeError:  # the reader, such as `head`, has seen enough
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        code = 0
    except Exception as error:
        code = _say(
            f"unexpected {type(error).__name__}: {_line(str(error))}; run the command again with --debug for a stack "
            "trace",
            1,
        )
    sys.exit(code)


def _exec_directly(words: Sequence[str]) -> None:
    """Run a valid `finality exec` and exit. Loading Typer would delay the user's command."""
    if words[:1] != ["exec"]:
        return
    from finality.features.scripts.arguments import parse
    from finality.features.scripts.command import execute

    if (arguments := parse(words[1:])) is not None:
        try:
            sys.exit(execute(arguments))
        except FinalityError as error:
            sys.exit(_say(str(error), error.exit_code))
        except KeyboardInterrupt:  # before the command has started
            sys.exit(130)


def _loaded(only: str, subcommand: str) -> typer.Typer:
    """The command line. What is imported stays to the end, so nobody searches it for garbage: not while it is loaded,
    and not at the exit. That is a fifth of a short command's time."""
    gc.disable()
    try:
        return command_line(only, subcommand)
    finally:
        gc.freeze()
        gc.enable()


def _escaped(error: UnicodeError) -> tuple[str, int]:
    """What a terminal or pipe cannot hold, as JSON escapes it: so a document stays the same document."""
    if not isinstance(error, UnicodeEncodeError):
        raise error
    units = error.object[error.start : error.end].encode("utf-16-be", "surrogatepass").hex()
    return "".join(f"\\u{units[place : place + 4]}" for place in range(0, len(units), 4)), error.end


def _command_words(words: Sequence[str]) -> tuple[str, str]:
    """The two words after the global options. They are empty if help or an unknown option comes first."""
    rest = iter(words)
    for word in rest:
        if word == "--config":
            next(rest, "")
        elif word not in ("--debug", "--no-color") and not word.startswith("--config="):
            return ("", "") if word.startswith("-") else (word, next(rest, ""))
    return "", ""


def _say(line: str, code: int) -> int:
    """One line for people; with --debug the trace before it."""
    if "--debug" in sys.argv or os.environ.get("FINALITY_DEBUG"):
        import traceback

        traceback.print_exc()
    sys.stderr.write(f"finality: {line}\n")
    return code


def _say_usage(error: typer.TyperException) -> int:
    """What was wrong in the words of the command line, and where its help is; a bare group shows its help."""
    context = getattr(error, "ctx", None)
    if type(error).__name__ == "NoArgsIsHelpError":  # it has printed the help when it was made
        return error.exit_code
    command = context.command_path if context is not None else "finality"
    words = _line(error.format_message()).replace("Value error, ", "").rstrip(".")
    return _say(f"{words} (see '{command} --help')", error.exit_code)


def _code_of(end: SystemExit) -> int:
    return end.code if isinstance(end.code, int) else int(bool(end.code))


def _line(text: str) -> str:
    return " ".join(text.split())
