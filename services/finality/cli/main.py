"""The `finality` command: its subcommands and global options, and the conversion of errors to exit codes.

The exit codes are 0 for success, 1 for a reported failure, 2 for invalid usage or settings, 3 for an unreachable
dependency, 4 for an integrity fault (never restart automatically), and 5 if the process was fenced.
"""

from __future__ import annotations

import codecs
import gc
import os
import sys
from collections.abc import Sequence
from importlib import import_module
from io import TextIOWrapper
from typing import TYPE_CHECKING

from finality.cli.command_table import COMMANDS, show_help
from finality.core.errors import FinalityError

if TYPE_CHECKING:
    import typer

# These commands do not load their whole group. The status works through the API, without the clients of Kafka and
# Redis, and a failover's start-up counts towards the recovery time. People list and show jobs all day.
_OWN_MODULES = {
    ("jobs", "list"): "job_list",
    ("jobs", "show"): "jobs",
    ("site", "status"): "site_status",
    ("site", "failover"): "site_takeover",
    ("site", "takeover"): "site_takeover",
}


def command_line(only: str = "", subcommand: str = "") -> typer.Typer:
    """Build the CLI with all commands, or only with the command `only`, because the Kafka and Redis clients are slow to
    import.
    """
    import typer

    from finality.cli.root import root

    app = root()
    for name, (module, attribute, _) in COMMANDS.items():
        if only in COMMANDS and name != only:
            continue
        module = _OWN_MODULES.get((only, subcommand), module)
        found = getattr(import_module(f"finality.cli.{module}"), attribute)
        if isinstance(found, typer.Typer):
            app.add_typer(found, name=name)
        elif name == "exec":  # Options after the user's command belong to that command.
            app.command(name, context_settings={"allow_interspersed_args": False})(found)
        else:
            app.command(name)(found)
    return app


def run() -> None:
    """Run the `finality` script, and exit with a code from the module's docstring, or with 130 after Ctrl-C."""
    _exec_directly(sys.argv[1:])
    codecs.register_error(_escaped.__name__, _escaped)
    if isinstance(sys.stdout, TextIOWrapper):
        sys.stdout.reconfigure(errors=_escaped.__name__)
    _answer_directly(sys.argv[1:])
    import typer

    code = 1
    try:
        code = _loaded(*_command_words(sys.argv[1:]))(standalone_mode=False, prog_name="finality") or 0
        sys.stdout.flush()
    except FinalityError as error:
        code = _say(str(error), _status_of(error))
    except typer.TyperException as error:
        code = _say_usage(error)
    except typer.Abort:
        code = _say("stopped", 130)
    except KeyboardInterrupt:
        code = 130
    # Shell completion exits this way. So does a broken pipe within a command, whose code would be 1.
    except SystemExit as end:
        code = 0 if isinstance(end.__context__, BrokenPipeError) else _code_of(end)
    except BrokenPipeError:
        _discard_output()
        code = 0
    except Exception as error:
        code = _say(
            f"unexpected {type(error).__name__}: {_line(str(error))}; run the command again with --debug for a stack "
            "trace",
            1,
        )
    if "confluent_kafka" in sys.modules:
        _skip_c_exit_handlers()
    sys.exit(code)


def _skip_c_exit_handlers() -> None:
    """Make the process end as soon as Python has been finalized, if the C library is glibc.

    OpenSSL frees its locks in an exit handler, and the thread of an open Kafka client crashes if it connects after
    that. Exit handlers run in reverse order, and this one is given the exit status.
    """
    import ctypes

    libc = ctypes.CDLL(None) if sys.platform == "linux" else None
    if libc is not None and hasattr(libc, "on_exit"):
        libc.on_exit(libc["_exit"], None)


def _status_of(error: FinalityError) -> int:
    """Return the exit code for an error. That of a long-running service tells its supervisor whether to restart it."""
    words = _command_words(sys.argv[1:])
    if words[0] not in ("serve", "run", "agent") and words != ("site", "watch"):
        return error.exit_code
    from finality.runtime.exit_status import service_exit_status

    return service_exit_status(error)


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


def _answer_directly(words: list[str]) -> None:
    """Print the help or the version and exit, if that is all that the user has asked for."""
    if words not in (["--help"], ["-h"], ["--version"]):
        return
    try:
        if words == ["--version"]:
            from finality.cli.version import show_version

            show_version()
        else:
            show_help()
    except BrokenPipeError, SystemExit:  # Rich exits with 1 if the reader has closed the pipe.
        _discard_output()
    sys.exit(0)


def _discard_output() -> None:
    """Keep the last flush from failing, after a reader such as `head` has closed the pipe."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def _loaded(only: str, subcommand: str) -> typer.Typer:
    """Load the command line with garbage collection disabled, and freeze the imported objects.

    They live until the process exits, so scanning them during the import or at exit would waste a fifth of a short
    command's time.
    """
    gc.disable()
    try:
        return command_line(only, subcommand)
    finally:
        gc.freeze()
        gc.enable()


def _escaped(error: UnicodeError) -> tuple[str, int]:
    """Replace characters that the output cannot encode with JSON escapes, so that a JSON document keeps its meaning."""
    if not isinstance(error, UnicodeEncodeError):
        raise error
    units = error.object[error.start : error.end].encode("utf-16-be", "surrogatepass").hex()
    return "".join(f"\\u{units[place : place + 4]}" for place in range(0, len(units), 4)), error.end


def _command_words(words: Sequence[str]) -> tuple[str, str]:
    """Return the command and subcommand after the global options.

    Both are empty if help or an unknown option comes first.
    """
    rest = iter(words)
    for word in rest:
        if word == "--config":
            next(rest, "")
        elif word not in ("--debug", "--no-color") and not word.startswith("--config="):
            return ("", "") if word.startswith("-") else (word, next(rest, ""))
    return "", ""


def _say(line: str, code: int) -> int:
    """Print an error line, preceded by the stack trace with --debug, and return the exit code."""
    if "--debug" in sys.argv or os.environ.get("FINALITY_DEBUG"):
        import traceback

        traceback.print_exc()
    sys.stderr.write(f"finality: {line}\n")
    return code


def _say_usage(error: typer.TyperException) -> int:
    """Print a usage error with a pointer to the help. A group without a subcommand shows its help instead."""
    context = getattr(error, "ctx", None)
    if type(error).__name__ == "NoArgsIsHelpError":  # Its constructor has already printed the help.
        return error.exit_code
    command = context.command_path if context is not None else "finality"
    words = _line(error.format_message()).replace("Value error, ", "").rstrip(".")
    return _say(f"{words} (see '{command} --help')", error.exit_code)


def _code_of(end: SystemExit) -> int:
    return end.code if isinstance(end.code, int) else int(bool(end.code))


def _line(text: str) -> str:
    return " ".join(text.split())
