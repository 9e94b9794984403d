"""The scope of an operation that a command runs itself, with the configuration's Kafka credentials."""

from __future__ import annotations

import getpass
import time
from contextlib import ExitStack
from functools import cached_property
from typing import Any

import typer

from finality.api.operations.scope import Scope
from finality.api.visitor import Visitor
from finality.cli.context import context_of
from finality.cli.namespaces import tenants_of
from finality.cli.output import note, plain
from finality.cli.site_index import running_index, site_index
from finality.cli.site_option import chosen_site
from finality.core.errors import UsageError
from finality.core.names import Names
from finality.core.notes import Notes, note_key
from finality.index.read_index import IndexReader
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.notes_topic import SharedNotes
from finality.settings import Context
from finality.site.audit.actor import actor
from finality.site.open_site import OpenSite

__all__ = ["DirectScope"]


class DirectScope(Scope):
    """Only Kafka's permissions limit this caller. `resources` closes what the scope opens."""

    is_remote = False

    def __init__(self, ctx: typer.Context, site: str, resources: ExitStack) -> None:
        self._ctx, self._site, self._resources = ctx, site, resources
        self._has_changes, self._tenant_of = False, tenants_of(ctx)
        super().__init__(Visitor(actor(), "admin", None))

    @cached_property
    def context(self) -> Context:
        """See `Scope`."""
        return context_of(self._ctx)

    @cached_property
    def site(self) -> OpenSite:
        """See `Scope`."""
        return chosen_site(self._ctx, self._site)

    @cached_property
    def jobs(self) -> IndexReader:
        """See `Scope`."""
        return self._resources.enter_context(site_index(self.site))

    def current_jobs(self, limit_s: float) -> IndexReader | None:
        """See `Scope`."""
        return self._resources.enter_context(running_index(self.site, limit_s))

    @property
    def notes(self) -> Notes:
        """See `Scope`."""
        return self._shared.notes

    def write(self, kind: str, ident: str, fields: dict[str, Any] | None, ends: int) -> None:
        """Queue a note until `flush`."""
        self.notes.say(note_key(kind, ident), fields, time.time_ns(), ends)
        self._has_changes = True

    def flush(self) -> None:
        """Write the queued notes to every reachable site. Raises `DependencyError`."""
        if self._has_changes:
            self._has_changes = False
            self._shared.write()

    def report(self, line: str) -> None:
        """Print the line at once."""
        note(plain(line))

    def tenant_of(self, namespace: str) -> str:
        """This works without a configuration, so that the errors in a file are reported first."""
        return self._tenant_of(namespace)

    def responsible(self, owner: str) -> str:
        """The given name, or else the current user."""
        try:
            return owner or getpass.getuser()
        except (OSError, KeyError):
            raise UsageError("the current user is unknown; specify --owner") from None

    @cached_property
    def _shared(self) -> SharedNotes:
        clusters = {name: KafkaSettings.of(site.kafka) for name, site in self.context.sites.items()}
        shared = SharedNotes(clusters, Names.of(self.context.namespace))
        for site, error in shared.away.items():
            note(f"site {site} is unreachable and will receive changes later: {error}")
        return shared
