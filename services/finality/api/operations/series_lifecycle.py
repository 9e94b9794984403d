"""Renames and deletes a series, and undoes either.

Each first collects its steps, so that bad input changes nothing and a dry run can list them. Each step can be
repeated, so an operation that an outage has interrupted is completed by calling it again.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping, Sequence
from functools import partial

from finality.api.backend.backend import Backend
from finality.api.backend.freshness import Freshness
from finality.api.declarations import series_lifecycle as declared
from finality.api.operations.caller import Caller, implements
from finality.api.operations.series import (
    EDITING,
    audience_warning,
    current_overview,
    editor_for,
    find_series,
    series_tenant,
)
from finality.core.contracts.contract import Contract, compile_contract
from finality.core.contracts.glob import literal_pattern
from finality.core.errors import Forbidden, NotFound, UsageError
from finality.core.event import MAX_SERIES
from finality.core.series_aliases import RENAMES, Rename
from finality.features.alerts.silences import SILENCES, Silence
from finality.features.contracts.circles import circle_by_rename
from finality.features.kubernetes.owners import owners_in
from finality.features.series.contract_references import depends_on, selects_only
from finality.features.series.destinations import Subject, chosen
from finality.features.series.documents import AudienceWarning, SeriesChanges
from finality.features.series.logged_renames import rename_command
from finality.features.series.records import DELETIONS, Deletion, series_id
from finality.index.series_table import find_series_id
from finality.index.timeline.records import MissFacts

_WAIT_S = 10.0  # for the partitions to process a command


@implements(declared.rename_series)
def rename_series(
    caller: Caller,
    backend: Backend,
    tenant: str,
    name: str,
    new_name: str,
    reason: str = "",
    *,
    dry_run: bool = False,
    undo: bool = False,
) -> SeriesChanges:
    """Make a series' name an alias of a new one, or free it again."""
    if not 0 < len(new_name) <= MAX_SERIES or not new_name.isprintable():
        raise UsageError(f"the new name must have 1 to {MAX_SERIES} printable characters")
    if new_name == name:
        raise UsageError("the new name is the same as the old one; give the name under which the job now reports")
    tenant = series_tenant(caller, current_overview(backend), tenant, name)
    if not backend.commands.can_rename():
        raise UsageError("a rename must wait until the upgrade of this site is complete; see 'finality site status'")
    plan = (_UndoneRename if undo else _Rename)(caller, backend, tenant, name, reason, new_name)
    return plan.result if dry_run else plan.apply()


@implements(declared.delete_series)
def delete_series(
    caller: Caller,
    backend: Backend,
    tenant: str,
    name: str,
    reason: str = "",
    *,
    dry_run: bool = False,
    undo: bool = False,
) -> SeriesChanges:
    """Remove a series' own contracts and its settings, and hide it until it runs again. Or restore them."""
    plan: _Plan
    if undo:
        plan = _UndoneDeletion(caller, backend, _deletion_of(caller, backend, tenant, name), reason)
    else:
        plan = _Deletion(caller, backend, *find_series(caller, current_overview(backend), tenant, name), reason)
    return plan.result if dry_run else plan.apply()


def _deletion_of(caller: Caller, backend: Backend, tenant: str, name: str) -> Deletion:
    current = backend.notes.series.aliases.current
    found = [
        one
        for one in DELETIONS.all(backend.notes.read(Freshness.CURRENT), backend.now_ns()).values()
        if caller.sees(one.tenant) and tenant in ("", one.tenant) and one.settings.name == current(one.tenant, name)
    ]
    if len(found) > 1:
        raise UsageError("several tenants have deleted a series of this name; choose one with --tenant")
    if not found:
        raise NotFound(f"no deletion of a series {name[:80]!r} can be undone; apply its contract to bring it back")
    return found[0]


class _Plan:
    """The steps of an operation on one series, with the result that describes them."""

    def __init__(self, caller: Caller, backend: Backend, tenant: str, name: str, reason: str) -> None:
        self.caller = caller
        self.backend = backend
        self.overview = current_overview(backend)
        self.registry = self.overview.registry
        self.editor = editor_for(backend, reason)
        self.tenant = tenant
        self.name = name
        self.result = SeriesChanges(tenant=self.tenant, name=name)
        self.visible = [
            row.contract for row in backend.contracts.applied(Freshness.CURRENT) if caller.sees(row.contract.tenant)
        ]
        self.own = [contract for contract in self.visible if contract.tenant == self.tenant]
        self._owners = owners_in(backend.notes.read(Freshness.CURRENT))
        self._rollouts = backend.contracts.rollouts(Freshness.CURRENT).running
        self._places: list[tuple[int, int]] = []  # of the commands that it has stored
        self._steps: list[Callable[[], object]] = []

    def add(self, sentence: str, *steps: Callable[[], object]) -> None:
        """Add steps, with the sentence that describes them."""
        self.result.changes.append(sentence)
        self._steps += steps

    def apply(self) -> SeriesChanges:
        """Make the changes."""
        for step in self._steps:
            with EDITING:
                step()
        self.backend.notes.flush()  # They are dated now, so the validator must not learn of them only after the wait.
        self.await_commands()
        return self.result

    def store_contracts(self, contracts: Sequence[Contract]) -> None:
        """Apply contracts as they are, after the notes that were written so far."""
        self.backend.notes.flush()
        stored = self.backend.commands.apply_contracts(contracts, lambda fault: None, lambda row: None)
        self._places += [row.place for row in stored]

    def log_rename(self, name: str, new_name: str) -> None:
        """Give a name its next one, or free it if `new_name` is empty. The validator writes the note if this fails."""
        self._places.append(self.backend.commands.send(rename_command(self.tenant, name, new_name)))
        rename = Rename(self.tenant, name, new_name, self.backend.now_ms(), is_copied=False, is_logged=True)
        self.editor.store_rename(self.tenant, name, rename if new_name else None)

    def await_commands(self) -> None:
        """Wait until the partitions have processed the commands so far."""
        commands = self.backend.commands
        if self._places and len(commands.wait(max(self._places), _WAIT_S)) < commands.partitions:
            self.result.remarks.append("Not all partitions have processed the change yet; see 'finality site status'.")
        self._places = []

    def undo_command(self, *words: str) -> str:
        """Return the command that undoes `finality series WORDS`."""
        return shlex.join(["finality", "series", *words, "--tenant", self.tenant, "--undo"])

    def obstacle(self, contract: Contract) -> str:
        """Return why a contract may not be changed here, or ""."""
        if owner := self._owners.get(f"contract/{contract.tenant}/{contract.name}"):
            return f"it belongs to the Kubernetes resource {owner.resource}"
        return "it has a rollout in progress" if (contract.tenant, contract.name) in self._rollouts else ""

    def destinations(self, subject: Subject) -> tuple[str, ...]:
        """Return the destinations that are set directly on a series or a contract."""
        return chosen(self.registry.notes, subject, self.registry.now_ns())

    def silences(self, name: str) -> list[tuple[str, Silence, bool]]:
        """Return the ID and the document of each silence of the series, and whether it covers nothing else."""
        names = self.registry.aliases.names(self.tenant, name)
        is_unique = self.caller.tenants is None and self.overview.tenants_of(name) == {self.tenant}
        return [
            (ident, silence, is_unique or silence.tenant == literal_pattern(self.tenant))
            for ident, silence in sorted(SILENCES.all(self.registry.notes, self.registry.now_ns()).items())
            if silence.series in names and not silence.alert and silence.covers_tenant(self.tenant)
        ]


class _Rename(_Plan):
    """The steps of a rename. It only adds a name, so it changes no contract and no setting."""

    def __init__(self, caller: Caller, backend: Backend, tenant: str, name: str, reason: str, new_name: str) -> None:
        super().__init__(caller, backend, tenant, name, reason)
        aliases = self.registry.aliases
        source = aliases.current(tenant, name)
        if (holder := aliases.current(tenant, new_name)) not in (new_name, source):
            raise UsageError(
                f"{new_name[:80]!r} is a former name of {holder[:80]!r}; use that name, or undo that rename"
            )
        if source == new_name:
            self.add(f"{name} is already a former name of {new_name}.")
            return
        if circle := circle_by_rename(self.own, tenant, source, new_name, aliases):
            raise UsageError(f"this rename {circle}; first remove one of these dependencies from its contract")
        RENAMES.require_room(self.registry.notes, tenant, backend.now_ns())
        is_merge = holder == new_name and self._is_in_use(new_name)
        if is_merge:
            self._check_merge(source, new_name)
        joined = f", together with what {new_name} already has" if is_merge else ""
        self.add(f"{new_name} continues the runs, alerts, settings, destinations and pauses of {source}{joined}.")
        self.add(
            f"Runs, contracts and silences can use either name, so {source} needs no change in your files.",
            partial(self.log_rename, source, new_name),
        )
        if holder == source:  # The name must stay free when a failover repeats the last command about each name.
            self._steps.append(partial(self.log_rename, new_name, ""))
        names = (source, new_name) if is_merge else (source,)
        routings = (self.overview.routing(tenant, one, self.overview.find(tenant, one)) for one in names)
        if all(map(self.overview.notifies_no_one, routings)):
            self.result.audience = AudienceWarning(audience_warning([new_name]))
        self.result.remarks.append(f"To undo this, run: {self.undo_command('rename', source, new_name)}")

    def _is_in_use(self, name: str) -> bool:
        """Whether a name has runs, settings or a contract."""
        has_runs = self.overview.jobs.ask(find_series_id, self.tenant, name)
        return bool(has_runs) or self.tenant in self.overview.tenants_of(name)

    def _check_merge(self, source: str, target: str) -> None:
        shares = [set(self.registry.shared_with(self.tenant, name)) for name in (source, target)]
        if names := ", ".join(sorted(shares[0] ^ shares[1])):
            if not self.caller.principal.may("admin"):
                raise Forbidden(f"{names} would see the runs of both series; ask an admin to rename or to unshare it")
            self.result.remarks.append(f"The runs of both series are shared with {names}.")
        if rival := next((one for one in self.own if selects_only(one, target)), None):
            self.result.remarks += [
                f"The contract {one.name} is not used, because {target} already has the contract {rival.name}."
                for one in self.own
                if any(selects_only(one, name) for name in self.registry.aliases.names(self.tenant, source))
            ]


class _UndoneRename(_Plan):
    """The steps that undo a rename. Each run returns to the name under which its job reported it."""

    def __init__(self, caller: Caller, backend: Backend, tenant: str, name: str, reason: str, new_name: str) -> None:
        super().__init__(caller, backend, tenant, name, reason)
        rename = RENAMES.get(self.registry.notes, series_id(tenant, name), self.registry.now_ns())
        if rename is None or rename.new_name != new_name:
            actual = f"it was renamed to {rename.new_name[:80]!r}" if rename else "it is not a former name"
            raise UsageError(f"the series {name[:80]!r} was not renamed to {new_name[:80]!r}; {actual}")
        if (current := self.registry.aliases.current(tenant, new_name)) != new_name:
            raise UsageError(f"{new_name[:80]!r} has since been renamed to {current[:80]!r}; undo that rename first")
        naming = [one for one in self.own if selects_only(one, new_name) or depends_on(one, tenant, new_name)]
        if changed := next((one for one in naming if one.name in rename.contracts), None):
            raise UsageError(
                f"the rename has put {new_name[:80]!r} into the contract {changed.name}; "
                f"apply that contract with the name {name[:80]!r} first"
            )
        self.add(
            f"{name} is a series of its own again, with the runs that were reported under that name.",
            partial(self.log_rename, name, ""),
        )
        self.result.remarks += [f"The contract {one.name} names {new_name}, so it stays with that." for one in naming]
        self.result.remarks.append(f"Runs that are reported as {new_name} no longer have the contracts of {name}.")


class _Deletion(_Plan):
    """The steps of a deletion. The first one saves what the others remove."""

    def __init__(self, caller: Caller, backend: Backend, tenant: str, name: str, reason: str) -> None:
        super().__init__(caller, backend, tenant, name, reason)
        self._steps.append(self._save)
        self._removed: list[Contract] = []
        self._plan_contracts()
        if tenants := self.registry.shared_with(tenant, name):
            if not caller.principal.may("admin"):
                raise Forbidden("this series is shared with other tenants; ask an admin to delete or to unshare it")
            unshare = partial(self.editor.share, tenant, name, removed=tenants)
            self.add(f"It is no longer shared with {', '.join(tenants)}.", unshare)
        for ident, _, is_own in self.silences(name):
            if is_own:
                self.add(f"The silence {ident} ends.", partial(backend.notes.delete, SILENCES, ident))
        self.add(
            "Its settings and destinations are removed, its alerts close, and it leaves all pages, lists and searches.",
            self._clear_settings,
            partial(self.editor.store_destinations, Subject(tenant, "series", name), ()),
            partial(self.editor.set_repeating_pause, tenant, name, None),
            partial(self.editor.mark_deleted, tenant, name),
        )
        self.result.remarks += [
            "The certified log and reports keep its runs. A new run brings the series back, but not its contract.",
            f"To restore its contract and settings, run: {self.undo_command('delete', name)}",
        ]

    def _plan_contracts(self) -> None:
        names = self.registry.aliases.names(self.tenant, self.name)
        for contract in self.visible:
            if contract.tenant == self.tenant and any(selects_only(contract, name) for name in names):
                if obstacle := self.obstacle(contract):
                    raise UsageError(
                        f"the contract {contract.name} cannot be removed, because {obstacle}; remove that first"
                    )
                self._removed.append(contract)
                self.result.contracts.append(contract.name)
                self.add(f"The contract {contract.name} is removed.", partial(self._remove, contract.name))
            elif any(depends_on(contract, self.tenant, name) for name in names):
                self.result.remarks.append(
                    f"The contract {contract.name} still requires {self.name}, so its runs will miss; edit it."
                )
        if self.result.contracts:
            self.result.remarks.append("If you keep its contract in a file, remove that too, or the series returns.")

    def _save(self) -> None:
        """Store what the deletion removes. What is already gone stays saved, because the call may be repeated."""
        ident = series_id(self.tenant, self.name)
        settings = self.registry.settings(self.tenant, self.name)
        saved = DELETIONS.get(self.registry.notes, ident, self.registry.now_ns()) or Deletion(self.tenant, settings)
        contracts = {
            one.document.decode(): self.destinations(Subject(self.tenant, "contract", one.name))
            for one in self._removed
        }
        period = self.registry.current_break(self.tenant, self.name, self.overview.jobs)
        if period is not None and period.is_deleted:
            period = saved.interrupted
        deletion = Deletion(
            self.tenant,
            settings if settings.fields or settings.labels else saved.settings,
            contracts or saved.contracts,
            self.destinations(Subject(self.tenant, "series", self.name)) or saved.destinations,
            self.registry.repeating_pause(self.tenant, self.name) or saved.repeating_pause,
            self.registry.shared_with(self.tenant, self.name) or saved.shared_with,
            period if period in (saved.interrupted, *self.registry.breaks(self.tenant, self.name)) else None,
        )
        self.backend.notes.put(DELETIONS, ident, deletion)
        self.backend.notes.flush()

    def _remove(self, contract: str) -> None:
        self._places.append(self.backend.commands.remove_contract(self.tenant, contract))
        self.editor.store_destinations(Subject(self.tenant, "contract", contract), ())

    def _clear_settings(self) -> None:
        old = self.registry.settings(self.tenant, self.name)
        self.editor.describe(self.tenant, self.name, dict.fromkeys(old.fields, ""), dict.fromkeys(old.labels, ""))


class _UndoneDeletion(_Plan):
    """The steps that undo a deletion. Whatever the series has been given since then stays."""

    def __init__(self, caller: Caller, backend: Backend, deletion: Deletion, reason: str) -> None:
        tenant = deletion.tenant
        name = deletion.settings.name
        super().__init__(caller, backend, tenant, name, reason)
        self._plan_contracts(deletion.contracts)
        own = self.registry.settings(tenant, name)
        settings = (deletion.settings.fields | own.fields, deletion.settings.labels | own.labels)
        self.editor.described(tenant, name, *settings)
        self.add(
            "Its settings and destinations are restored, and it returns to all pages, lists and searches.",
            partial(self.editor.describe, tenant, name, *settings),
            partial(self._notify, Subject(tenant, "series", name), deletion.destinations),
        )
        if (pause := deletion.repeating_pause) and not self.registry.repeating_pause(tenant, name):
            self.add(f"It pauses every {pause.every}.", partial(self.editor.set_repeating_pause, tenant, name, pause))
        if (names := ", ".join(deletion.shared_with)) and caller.principal.may("admin"):
            self.add(f"It is shared with {names}.", partial(self.editor.share, tenant, name, deletion.shared_with))
        elif names:
            self.result.remarks.append(f"It is not shared with {names}, because only an admin may share it.")
        self._name_closed_misses()
        self._steps.append(partial(self.editor.undo_deletion, tenant, name, deletion.interrupted))
        self._steps.append(partial(backend.notes.delete, DELETIONS, series_id(tenant, name)))

    def _name_closed_misses(self) -> None:
        """Say that the series returns with the misses that only its deletion has ended, but without their alert."""
        deletions = [one.text for one in self.registry.breaks(self.tenant, self.name) if one.is_deleted][-1:]
        closed: list[MissFacts] = []

        def ending_of(miss: MissFacts) -> str:
            ending = self.registry.ending_of(self.name, miss)
            if ending in deletions:
                closed.append(miss)
            return ending

        self.overview.jobs.members(self.tenant, self.name, 1, ending_of)
        if closed:
            latest = max(closed, key=lambda miss: miss.at)
            self.result.remarks.append(
                f"The series had not recovered from the failed or missed run {latest.job}, which counts for its "
                "status again. The alert that the deletion closed stays closed, and the next miss opens a new one."
            )

    def _plan_contracts(self, saved: Mapping[str, tuple[str, ...]]) -> None:
        restored: list[Contract] = []
        self._steps.append(partial(self.store_contracts, restored))
        for document, destinations in saved.items():
            contract = compile_contract(document.encode())
            others = (one for one in self.own if one.document.decode() not in saved)
            if rival := next(
                (one for one in others if one.name == contract.name or selects_only(one, self.name)), None
            ):
                self.result.remarks.append(
                    f"The contract {contract.name} is not restored, because {rival.name} was applied after it."
                )
                continue
            restored.append(contract)
            self.result.contracts.append(contract.name)
            notify = partial(self._notify, Subject(self.tenant, "contract", contract.name), destinations)
            self.add(f"The contract {contract.name} is applied again.", notify)

    def _notify(self, subject: Subject, destinations: tuple[str, ...]) -> None:
        self.editor.store_destinations(subject, self.destinations(subject) or destinations)
