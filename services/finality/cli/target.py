"""Decides whether a command uses the API or Kafka, and runs its operations there."""

from __future__ import annotations

import inspect
import os
from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from pkgutil import resolve_name
from typing import TYPE_CHECKING, Annotated, Any, Concatenate

import msgspec
import typer

from finality.cli.output import note, plain, show_notes
from finality.client import Finality, Refused, Unavailable
from finality.client.http_transport import stale_text
from finality.core.errors import FinalityError, UsageError
from finality.features.scripts.api_endpoint import urls_in
from finality.formats.text_files import read_text_file
from finality.settings import CONFIG_VARIABLE, CURRENT
from finality.settings.local_server import owner_token_for, running_server

if TYPE_CHECKING:
    from finality.api.declarations.operation import Operation
    from finality.cli.direct_access import DirectBackend, DirectCaller


_Command = Callable[..., None]
_API_HELP = "URL of the API to use instead of Kafka. Default: FINALITY_URL, if no site is configured."
_TOKEN_HELP = "File that contains the API token. Default: the token in FINALITY_TOKEN."
# The API of a local site gives the same answer to these, at half the cost of loading the clients and reading Kafka.
_DAILY_QUERIES = frozenset(
    {
        "explain_notifications",
        "explain_run",
        "list_changes",
        "list_contracts",
        "list_expected_runs",
        "list_job_alerts",
        "list_jobs_by_key",
        "list_series",
        "show_contract",
        "show_destinations",
        "show_job",
        "show_output",
        "show_series",
    }
)
_OPTIONS: dict[str, tuple[Any, Any]] = {
    "site": (Annotated[str, typer.Option(help="Site to use. Default: the active site.")], ""),
    "api": (Annotated[str, typer.Option(help=_API_HELP)], ""),
    "token_file": (Annotated[Path | None, typer.Option(help=_TOKEN_HELP)], None),
}


@dataclass(frozen=True)
class RoutedOperation[**P, R]:
    """An operation that the API serves at a dedicated route instead of a generic one."""

    implementation: str  # This is `MODULE:NAME`.
    send: Callable[Concatenate[Finality, P], R]


def routed[**P, R](implementation: str) -> Callable[[Callable[Concatenate[Finality, P], R]], RoutedOperation[P, R]]:
    """Return a decorator that pairs a function that calls the API with its local implementation in `api/operations/`.

    Both take the same arguments.
    """
    return lambda send: RoutedOperation(f"finality.api.operations.{implementation}", send)


class Target:
    """Runs a command's operations through the API or directly on Kafka.

    `site`, `api` and `token_file` are the CLI options.
    """

    def __init__(self, ctx: typer.Context, site: str = "", api: str = "", token_file: Path | None = None) -> None:
        self.ctx = ctx
        self.site = site
        self.api = api
        self.token_file = token_file
        self.stale_s: int | None = None  # This is the age of the oldest stale response that the API has returned.
        self.resources = ExitStack()

    @property
    def has_site(self) -> bool:
        """Whether a site is configured, or a local one is running in this folder."""
        return self._has_named_site or CURRENT.exists()

    @property
    def _has_named_site(self) -> bool:
        return bool((self.ctx.obj or {}).get("config") or os.environ.get(CONFIG_VARIABLE))

    @property
    def has_options(self) -> bool:
        """Whether the user gave --site, --api or --token-file."""
        return bool(self.site or self.api or self.token_file)

    @property
    def has_token(self) -> bool:
        """Whether the user gave an API token."""
        return bool(self._token().strip())

    @cached_property
    def client(self) -> Finality | None:
        """The client of the API, or None if the command uses Kafka.

        A configured or local site takes precedence over FINALITY_URL, which many hosts set only for `finality exec`.
        """
        url = self.api or ("" if self.has_site else os.environ.get("FINALITY_URL", "").strip())
        if not url:
            return None
        token = self._token() or owner_token_for(url)
        return Finality(*urls_in(url), token=token, on_stale=self._warn_of_stale_data)

    @cached_property
    def backend(self) -> DirectBackend:
        """Direct access to the site, for when there is no client."""
        from finality.cli.direct_access import DirectBackend  # A command with a URL needs no Kafka client.

        return DirectBackend(self.ctx, self.site, self.resources)

    @cached_property
    def caller(self) -> DirectCaller:
        """The caller of the operations that run in this process."""
        from finality.cli.direct_access import DirectCaller

        return DirectCaller()

    def run[**P, R](
        self, operation: Operation[P, R] | RoutedOperation[P, R], /, *args: P.args, **kwargs: P.kwargs
    ) -> R:
        """Run an operation through the API or in this process. The result and the errors are the same."""
        if self.client is not None:
            return self._send(self.client, operation, *args, **kwargs)
        if operation.implementation.rpartition(":")[2] in _DAILY_QUERIES and (api := self._folder_api()):
            with suppress(Refused, Unavailable):  # Kafka then gives the answer, or the error in the usual words.
                return self._send(api, operation, *args, **kwargs)
        try:
            result: R = resolve_name(operation.implementation)(self.caller, self.backend, *args, **kwargs)
            return result
        finally:
            self.backend.notes.flush()

    def _send[**P, R](
        self, client: Finality, operation: Operation[P, R] | RoutedOperation[P, R], /, *args: P.args, **kwargs: P.kwargs
    ) -> R:
        if isinstance(operation, RoutedOperation):
            return operation.send(client, *args, **kwargs)
        fields = msgspec.to_builtins(operation.request_type(*args, **kwargs))
        kind: type[R] = operation.result_type
        return client.call(operation.path, fields, kind, site=self.site, read_only=operation.role == "reader")

    def _folder_api(self) -> Finality | None:
        """Return a client of the local site in this folder, unless the user has named a configuration or a site.

        It sends no token of the user's, which could limit the answer to some tenants.
        """
        server = None if self._has_named_site or self.has_options else running_server()
        if server is None or not server.url or server.problem or server.reload_error:
            return None
        return Finality(server.url, token=server.owner_token, patience=0, on_stale=self._warn_of_stale_data)

    def _warn_of_stale_data(self, age_s: int) -> None:
        """Print a warning for the first stale response of a command, and record the greatest age."""
        if self.stale_s is None:
            note(f"warning: {stale_text(age_s)}")
        self.stale_s = max(age_s, self.stale_s or 0)

    def _token(self) -> str:
        if self.token_file is None:
            return os.environ.get("FINALITY_TOKEN", "")
        try:
            return read_text_file(self.token_file)
        except OSError as error:
            raise UsageError(f"--token-file {self.token_file} cannot be read: {error.strerror}") from None


def with_target(*, site: bool = True) -> Callable[[_Command], _Command]:
    """Give a command the options --api, --token-file and --site, and pass it a `Target` as its first argument.

    A rejected token exits with 2, because 1 would tell a script that `diff` has found changes.
    """
    options = {name: row for name, row in _OPTIONS.items() if site or name != "site"}

    def decorate(function: _Command) -> _Command:
        def command(ctx: typer.Context, **arguments: Any) -> None:
            target = Target(ctx, **{name: arguments.pop(name) for name in options})
            try:
                with target.resources:
                    function(target, **arguments)
            except FinalityError as error:
                show_notes(getattr(error, "__notes__", ()))
                if isinstance(error, Refused | Unavailable):
                    raise _command_error(error) from error
                raise

        first, *own = inspect.signature(function, eval_str=True).parameters.values()
        added = [
            inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY, annotation=kind, default=default)
            for name, (kind, default) in options.items()
        ]
        parameters = [first.replace(name="ctx", annotation=typer.Context), *own, *added]
        command.__name__ = function.__name__
        command.__doc__ = function.__doc__
        command.__annotations__ = {row.name: row.annotation for row in parameters}
        vars(command)["__signature__"] = inspect.Signature(parameters)
        return command

    return decorate


def _command_error(error: Refused | Unavailable) -> FinalityError:
    """Convert an API error to one with the message and exit code that the command would have with direct
    Kafka access.
    """
    text = str(error)
    code = error.exit_code
    if isinstance(error, Refused):
        code = error.command_exit_code or UsageError.exit_code
        if error.status == 401:
            text = "authentication is required; set FINALITY_TOKEN or --token-file to a valid token (HTTP 401)"
        elif error.status in (400, 404, 409):
            text = error.detail
    result = FinalityError(plain(text))
    result.exit_code = code
    return result
