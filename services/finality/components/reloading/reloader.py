"""Reloads the settings on SIGHUP or when a file changes: validate, drain, rebuild, probe, or roll back."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from math import inf
from pathlib import Path
from typing import NamedTuple

from finality.components.reloading.rebuild_components import Stopping, Swap
from finality.components.reloading.validate import check_files, check_values, probe_servers, require_rules, usable
from finality.core.alerts import RELOAD_FAILED
from finality.core.errors import FinalityError, UsageError
from finality.core.metrics import MetricSample, by_label
from finality.host.host import Host
from finality.host.shared_resources import Shared
from finality.plugins.process_pool import ManagedPlugin
from finality.plugins.registry import PLUGINS
from finality.runtime.certificates import check_certificate
from finality.runtime.failure_alerts import FAILURES
from finality.runtime.service_log import SERVICE_LOG
from finality.settings import Context
from finality.settings.checks import check_context
from finality.settings.flattened import (
    CONTENTS,
    Flat,
    Key,
    action_files,
    changed,
    files_of,
    flatten,
    name_of,
    with_contents,
)
from finality.settings.process_checks import seconds
from finality.settings.reloadable import EVERY, PLUGIN_USERS, TLS, is_connection, readers_of, reloadable_part

_LOOK_S = 1.0
_RETRY_S = (15.0, 600.0)  # the first and the longest pause
_NAMED = 8
_SUBJECT = "settings"


class Hooks(NamedTuple):
    """The callbacks of a `Reloader`.

    `load` reads the settings, and `select` returns the components for them. `open_log` applies the log level and masks
    secrets. `record` queues an audit entry with the action, the settings before and after, and a reason. `flush` writes
    the queued entries. `publish_error` gets each new value of `Reloader.error`.
    """

    load: Callable[[], Context]
    select: Callable[[Context], Sequence[str]]
    open_log: Callable[[Context, str], None]
    record: Callable[[str, Flat, Flat, str], None]
    flush: Callable[[], None]
    cert: str = ""
    key: str = ""
    publish_error: Callable[[str], None] = lambda error: None


class Revision(NamedTuple):
    """One version of the settings.

    `usable` is the form that the components receive. `flat` is the flattened form, with a hash of each referenced file.
    """

    context: Context
    usable: Context
    flat: Flat
    selected: Sequence[str]
    plugins: Mapping[str, ManagedPlugin]
    since: float


class _Files:
    """The files that the settings name. Only the action folder is listed again for each check."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._named = [file for key, file in files_of(context).items() if key[:2] != ("actions", "files")]

    def all(self) -> list[Path]:
        return [*self._named, *sorted(action_files(self._context).values())]


class _Later(FinalityError):
    """A reload failed because of a server or a busy component, so its retries back off."""


class Reloader:
    """Watches the settings files, and reloads them.

    `good` holds the last good settings. `error` is why the current files are not in use, or "".
    """

    def __init__(self, host: Host, shared: Shared, hooks: Hooks) -> None:
        """Validate the first settings and apply them. Raises `UsageError`."""
        self._host = host
        self._shared = shared
        self._hooks = hooks
        pair = {"cert": hooks.cert, "key": hooks.key}
        self._tls: dict[Key, Path] = {(TLS, name, CONTENTS): Path(file) for name, file in pair.items() if file}
        self._path = Path(shared.context.path)
        self._files = _Files(shared.context)
        self._seen = self._tried = self._signature()
        require_rules(shared.context)
        self.good = self._revision(shared.context)
        self.error = ""
        self.restart_needed: tuple[str, ...] = ()
        self._results = Counter(dict.fromkeys(("applied", "rejected", "rolled_back"), 0))
        self._retry_at = inf
        self._pause_s = _RETRY_S[0]
        self._use(self.good, ())

    def run(self) -> None:
        """Watch for changes until the process ends."""
        for plugin in needed_plugins(self.good).values():
            plugin.start()  # One that fails is reported, and does not stop the components.
        with suppress(Stopping):
            while not self._host.is_draining:
                is_asked = self._host.await_reload(_LOOK_S)
                if is_asked or self._has_changed():
                    self._pause_s = _RETRY_S[0]
                    self.reload(is_asked)
                elif time.monotonic() >= self._retry_at and self._may_retry():
                    self.reload(False)
                self._hooks.flush()

    def action_names(self) -> tuple[str, ...]:
        """The actions that this process's executor has loaded, as TENANT/NAME."""
        actions = self._shared.kept.get("executor")
        return tuple(map("/".join, actions)) if isinstance(actions, dict) else ()

    def metrics(self) -> list[MetricSample]:
        """The metrics."""
        return [
            *by_label("finality_settings_reloads_total", self._results),
            MetricSample("finality_settings_reload_failed", int(bool(self.error))),
            MetricSample("finality_settings_restart_needed", len(self.restart_needed)),
        ]

    def reload(self, is_asked: bool) -> None:
        """Apply the files' current contents. With `is_asked`, the result is logged even if nothing has changed."""
        self._retry_at, self._tried = inf, self._signature()
        after: Flat = self.good.flat
        try:
            new = self._validated()
            after, keys = new.flat, changed(self.good.flat, new.flat)
            if keys:
                self._apply(new, keys)
            elif is_asked or self.error:
                self._set_error("")
                SERVICE_LOG.event("settings_unchanged", "the files hold no reloadable change")
        except Stopping:
            raise
        except Exception as error:  # A mistake in a check must not end a process that is working.
            text = str(error) if isinstance(error, FinalityError) else f"unexpected {type(error).__name__}"
            # Even an invalid setting can become valid without an edit, for example when a package is installed.
            self._retry_at = time.monotonic() + (self._pause_s if isinstance(error, _Later) else _RETRY_S[0])
            self._pause_s = min(2 * self._pause_s, _RETRY_S[1]) if isinstance(error, _Later) else _RETRY_S[0]
            if text != self.error or is_asked:
                self._failed("rejected", text, after)

    def _validated(self) -> Revision:
        wanted = self._hooks.load()
        self._files = _Files(wanted)
        self._tried = self._seen = self._tried[:1] + self._signature()[1:]  # It may name other files now.
        self._hooks.open_log(wanted, self.good.context.log_level)
        check_values(wanted)
        require_rules(wanted)
        context = reloadable_part(self.good.context, wanted)
        check_context(context)
        self._note_restart(tuple(map(name_of, changed(flatten(context), flatten(wanted)))))
        return self._revision(context)

    def _revision(self, context: Context) -> Revision:
        flat = with_contents(context, self._tls)
        selected = self._hooks.select(context)
        return Revision(
            context, usable(context, selected), flat, selected, PLUGINS.prepare(context.plugins), time.time()
        )

    def _apply(self, new: Revision, keys: list[Key]) -> None:
        old = self.good
        running = {*self.good.selected, *new.selected}
        readers = readers_of(keys, old.context, new.context) & {*running, EVERY}
        readers |= set(old.selected).symmetric_difference(new.selected)
        affected = [name for name in new.selected if name in readers or EVERY in readers]
        fresh = {name: row for name, row in needed_plugins(new).items() if row is not old.plugins.get(name)}
        swap = Swap(self._host, readers)
        try:
            self._prepare(new, keys, affected, fresh)
            if busy := swap.wind_down(seconds(new.context.reload.drain)):
                raise _Later(f"{busy} did not finish its work within reload.drain; the reload will be tried again")
        except BaseException:
            for plugin in fresh.values():
                plugin.drain()
            raise
        receivers = _changed_receivers(new, keys, fresh)
        reconnects = any(map(is_connection, keys))
        kept = self._shared.kept
        swap.close()
        self._use(new, receivers, reconnects, {name: row for name, row in kept.items() if name not in affected})
        swap.open(new.selected, is_trial=True)
        if wrong := swap.probe(seconds(new.context.reload.probe), receivers, fresh):
            swap.close()
            self._use(old, receivers, reconnects, kept)
            swap.open(old.selected, is_trial=False)
            PLUGINS.settle()
            self._failed("rolled_back", wrong, new.flat)
            return
        swap.accept()
        PLUGINS.settle()
        self.good = new._replace(since=time.time())
        self._set_error("")
        self._results["applied"] += 1
        text = f"reloaded {_listed(list(map(name_of, keys)))}; rebuilt {', '.join(affected) or 'no component'}"
        SERVICE_LOG.event("settings_reloaded", text, components=affected)
        self._hooks.record("reloaded", old.flat, new.flat, "")

    def _prepare(self, new: Revision, keys: list[Key], affected: list[str], fresh: Mapping[str, ManagedPlugin]) -> None:
        """Run every check that is possible while the old components are still running."""
        if not affected:
            return
        check_files(new.context, affected)
        check_certificate(self._hooks.cert, self._hooks.key)
        for name, plugin in fresh.items():
            if wrong := plugin.check():
                raise UsageError(f"plugin {name}: {wrong}")
        try:
            if new.context.sites:
                probe_servers(new.context, self._shared.site, keys, affected)
        except FinalityError as error:  # The server may get the new password after this process does.
            raise _Later(str(error)) from None
        for name, plugin in fresh.items():
            if wrong := plugin.start():
                raise _Later(f"plugin {name}: {wrong}")

    def _use(
        self, row: Revision, receivers: Sequence[str], reconnects: bool = False, kept: dict[str, object] | None = None
    ) -> None:
        PLUGINS.configure(row.plugins)
        self._shared.adopt(row.usable, kept or {}, receivers, reconnects)
        self._hooks.open_log(row.usable, row.context.log_level)

    def _failed(self, result: str, reason: str, after: Flat) -> None:
        self._set_error(reason)
        self._results[result] += 1
        action = result.replace("_", " ")
        text = f"the new settings were {action}, and the last good settings are in use: {reason}"
        SERVICE_LOG.event(f"settings_{result}", text, "error")
        self._hooks.record(action, self.good.flat, after, reason)

    def _set_error(self, error: str) -> None:
        self.error = error
        if error:
            text = f"the changed settings are not in use, and the last good ones still apply: {error}"
            FAILURES.report(RELOAD_FAILED, _SUBJECT, text)
        else:
            FAILURES.resolve(RELOAD_FAILED, _SUBJECT)
        with suppress(OSError):  # A full disk must not end the reloads.
            self._hooks.publish_error(error)

    def _may_retry(self) -> bool:
        """Whether the files are those that were rejected. An edit waits for its own reload."""
        return not self._is_stream() and self._signature() == self._tried

    def _is_stream(self) -> bool:
        return self._path.is_fifo() or self._path.is_char_device()

    def _note_restart(self, names: tuple[str, ...]) -> None:
        if names and names != self.restart_needed:
            text = f"a restart is needed to apply {_listed(names)}"
            SERVICE_LOG.event("restart_needed", text, "warning", settings=list(names))
        self.restart_needed = names

    def _has_changed(self) -> bool:
        """Whether the files have changed and then stayed the same for a second, so that a writer has finished."""
        if not self.good.context.reload.watch or self._is_stream():
            return False
        seen, self._seen = self._seen, self._signature()
        return self._seen == seen != self._tried

    def _signature(self) -> list[object]:
        """Return the `stat` data of the watched files.

        It follows links, so it also changes when Kubernetes updates a volume.
        """
        found: list[object] = []
        for file in (self._path, *self._tls.values(), *self._files.all()):
            try:
                status = file.stat()
                found.append((file, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns))
            except OSError, ValueError:
                found.append(file)
        return found


def needed_plugins(revision: Revision) -> dict[str, ManagedPlugin]:
    """The plugins that are turned on and that a component of this process calls."""
    return {
        name: plugin
        for name, plugin in revision.plugins.items()
        if plugin.options.enabled and set(PLUGIN_USERS[plugin.options.kind]) & set(revision.selected)
    }


def _changed_receivers(new: Revision, keys: list[Key], plugins: Mapping[str, ManagedPlugin]) -> list[str]:
    """Return the receivers to health-check after a reload. A change of only their `allow` list needs no check."""
    named = {key[2] for key in keys if key[:2] == ("alerts", "receivers") and key[3:4] != ("allow",)}
    is_route = any(key[:2] in (("alerts", "proxy"), ("alerts", "ca_file")) for key in keys)
    receivers = new.usable.alerts.receivers
    return [name for name, row in receivers.items() if is_route or name in named or row.plugin in plugins]


def _listed(names: Sequence[str]) -> str:
    return ", ".join(names[:_NAMED]) + (f" and {len(names) - _NAMED} more" if len(names) > _NAMED else "")
