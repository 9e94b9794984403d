"""The caller and the backend of a command that uses Kafka itself, with the credentials of its configuration."""

from __future__ import annotations

import getpass
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import cache, cached_property, partial

import typer

from finality.api.backend.backend import Backend
from finality.api.backend.notes import DirectNoteStore
from finality.api.backend.runs import RunStore
from finality.api.caller_identity import Visitor
from finality.api.operations.caller import Caller, ShowProgress
from finality.cli.context import context_of
from finality.cli.namespaces import tenants_of
from finality.cli.output import note, plain
from finality.cli.progress import Bar
from finality.cli.site_index import running_index, site_index
from finality.cli.site_option import chosen_site
from finality.core.errors import UsageError
from finality.index.read_index import IndexReader
from finality.site.audit.actor import actor
from finality.site.open_site import OpenSite

__all__ = ["DirectBackend", "DirectCaller"]


class DirectCaller(Caller):
    """The CLI user with direct access to Kafka. Only Kafka's permissions limit this caller."""

    def __init__(self) -> None:
        super().__init__(Visitor(actor(), "admin", None), is_remote=False)

    def report(self, line: str) -> None:
        """Print the line at once."""
        note(plain(line))

    @contextmanager
    def progress(self, title: str) -> Iterator[ShowProgress]:
        """See `Caller`."""
        with Bar(title) as bar:
            yield bar.show

    def responsible(self, owner: str) -> str:
        """Return the given name, or else the current user."""
        try:
            return owner or getpass.getuser()
        except (OSError, KeyError):
            raise UsageError("the current user is unknown; specify --owner") from None


class DirectBackend(Backend):
    """The backend of a command with direct access to Kafka.

    It reads the configuration on first use. `resources` closes the job index, if one is opened.
    """

    notes: DirectNoteStore

    def __init__(self, ctx: typer.Context, site: str, resources: ExitStack) -> None:
        super().__init__(cache(partial(context_of, ctx)), site)
        self._ctx = ctx
        self._tenant_of = tenants_of(ctx)
        self.notes = DirectNoteStore(self._settings, self.opened, note)
        self.runs = _LocalRunStore(self, resources)

    def tenant_of(self, namespace: str) -> str:
        """Return the tenant of a namespace.

        This needs no configuration, so that the errors in a file are reported first.
        """
        return self._tenant_of(namespace)

    @cached_property
    def _opened(self) -> OpenSite:
        return chosen_site(self._ctx, self._site)


class _LocalRunStore(RunStore):
    """A run store that uses the job index of a service on this machine, and builds a temporary index only
    when needed.
    """

    def __init__(self, backend: Backend, resources: ExitStack) -> None:
        super().__init__(backend.opened, backend.notes)
        self._resources = resources

    @cached_property
    def index(self) -> IndexReader:
        return self._resources.enter_context(site_index(self._open_site()))

    def _current_index(self, limit_s: float) -> IndexReader | None:
        return self._resources.enter_context(running_index(self._open_site(), limit_s))
