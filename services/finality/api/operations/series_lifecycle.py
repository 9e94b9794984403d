"""Renames and deletes a series.

Both first collect their steps, so that bad input changes nothing and a dry run can list them. Each step can be
repeated, so an operation that an outage has interrupted is completed by calling it again.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable
from functools import partial
from hashlib import sha256

from msgspec.structs import replace

from finality.api.backend.backend import Backend
from finality.api.backend.freshness import Freshness
from finality.api.declarations import series_lifecycle as declared
from finality.api.operations.caller import Caller, implements
from finality.api.operations.contracts import store_contracts
from finality.api.operations.series import EDITING, audience_warning, current_overview, editor_for, series_tenant
from finality.core.contracts.contract import Contract, ContractError
from finality.core.errors import Forbidden, UsageError
from finality.core.event import MAX_SERIES
from finality.features.alerts.request_validation import exactly
from finality.features.alerts.silences import SILENCES, Silence
from finality.features.contracts.managed_elsewhere import record_monitor
from finality.features.kubernetes.owners import owners_in
from finality.features.series.contract_references import depends_on, selects_only, with_new_name
from finality.features.series.destinations import MAX_DESTINATIONS, Subject, chosen
from finality.features.series.documents import AudienceWarning, SeriesChanges
from finality.features.series.profile import Routing
from finality.features.series.records import Settings
from finality.features.series.settings_lookup import profile_of
from finality.index.runs import LATEST
from finality.index.series_queries import latest_real_runs

__all__ = ["delete_series", "rename_series"]

_NAMED = 20  # members in a remark
_WAIT_S = 10.0  # for the partitions to process a changed contract


@implements(declared.rename_series)
def rename_series(
    caller: Caller, backend: Backend, tenant: str, name: str, new_name: str, reason: str = "", *, dry_run: bool = False
) -> SeriesChanges:
    """Move a series' contracts, settings, silences and shares to a new name, and retire the old one."""
    if not 0 < len(new_name) <= MAX_SERIES or not new_name.isprintable():
        raise UsageError(f"the new name must have 1 to {MAX_SERIES} printable characters")
    if new_name == name:
        raise UsageError("the new name is the same as the old one; give the name under which the job now reports")
    rename = _Rename(caller, backend, tenant, name, reason, new_name)
    return rename.result if dry_run else rename.apply()


@implements(declared.delete_series)
def delete_series(
    caller: Caller, backend: Backend, tenant: str, name: str, reason: str = "", *, dry_run: bool = False
) -> SeriesChanges:
    """Remove a series' own contracts and its settings, and hide it until it runs again."""
    deletion = _Deletion(caller, backend, tenant, name, reason)
    return deletion.result if dry_run else deletion.apply()


class _Plan(ABC):
    """The steps of an operation on one series, with the result that describes them."""

    def __init__(self, caller: Caller, backend: Backend, tenant: str, name: str, reason: str) -> None:
        self.caller = caller
        self.backend = backend
        self.overview = current_overview(backend)
        self.registry = self.overview.registry
        self.editor = editor_for(backend, reason)
        self.tenant = series_tenant(caller, self.overview, tenant, name)
        self.name = name
        self.result = SeriesChanges(tenant=self.tenant, name=name)
        self.visible = [
            row.contract for row in backend.contracts.applied(Freshness.CURRENT) if caller.sees(row.contract.tenant)
        ]
        self.own = [contract for contract in self.visible if contract.tenant == self.tenant]
        self._owners = owners_in(backend.notes.read(Freshness.CURRENT))
        self._rollouts = backend.contracts.rollouts(Freshness.CURRENT).running
        self._steps: list[Callable[[], object]] = []

    def add(self, sentence: str, *steps: Callable[[], object]) -> None:
        """Add steps that change notes, with the sentence that describes them."""
        self.result.changes.append(sentence)
        self._steps += steps

    @abstractmethod
    def change_contracts(self) -> list[tuple[int, int]]:
        """Store the commands that change the contracts, and return their places."""

    def apply(self) -> SeriesChanges:
        """Make the changes. The contracts come first, because only they can still be rejected."""
        places = self.change_contracts()
        with EDITING:
            for step in self._steps:
                step()
        commands = self.backend.commands
        if places and len(commands.wait(max(places), _WAIT_S)) < commands.partitions:
            self.result.remarks.append(
                "Not all partitions have processed the contracts yet; see 'finality site status'."
            )
        return self.result

    def obstacle(self, contract: Contract) -> str:
        """Return why a contract may not be changed here, or ""."""
        if owner := self._owners.get(f"contract/{contract.tenant}/{contract.name}"):
            return f"it belongs to the Kubernetes resource {owner.resource}"
        return "it has a rollout in progress" if (contract.tenant, contract.name) in self._rollouts else ""

    def destinations(self, subject: Subject) -> tuple[str, ...]:
        """Return the destinations that are set directly on a series or a contract."""
        return chosen(self.registry.notes, subject, self.registry.now())

    def silences(self) -> list[tuple[str, Silence, bool]]:
        """Return the ID and the document of each silence of the series, and whether it covers nothing else."""
        is_unique = self.caller.tenants is None and self.overview.tenants_of(self.name) == {self.tenant}
        return [
            (ident, silence, is_unique or silence.tenant == exactly(self.tenant))
            for ident, silence in sorted(SILENCES.all(self.registry.notes, self.registry.now()).items())
            if silence.series == self.name and not silence.alert and silence.covers_tenant(self.tenant)
        ]


class _Rename(_Plan):
    """The steps of a rename. Where both names have a setting, the new name keeps its own."""

    def __init__(self, caller: Caller, backend: Backend, tenant: str, name: str, reason: str, new_name: str) -> None:
        super().__init__(caller, backend, tenant, name, reason)
        self.new_name = new_name
        self.changed: list[Contract] = []
        self._loses_contract = False
        before = self.overview.routing(self.tenant, name, self.overview.find(self.tenant, name))
        new_row = self.overview.find(self.tenant, new_name)
        existing = self.overview.routing(self.tenant, new_name, new_row)
        self._plan_contracts()
        contract = self._next_contract(before.contract, existing.contract)
        destinations = self._plan_destinations(before, contract)
        settings = self._plan_settings(before)
        profile, labels = profile_of(settings, contract, existing.labels if new_row else before.labels)
        self._plan_silences()
        self._plan_shares()
        self.add(
            f"{name} is retired, and its alerts close. Its runs stay on its own page.",
            partial(self.editor.mark_renamed, self.tenant, name, new_name),
        )
        if self.overview.notifies_no_one(Routing(self.tenant, contract, profile, labels, destinations)):
            is_caused = not self.overview.notifies_no_one(before)
            self.result.audience = AudienceWarning(audience_warning([new_name]), is_caused)
        if new_row is None:
            self.result.remarks.append(f"{new_name} has not run yet. Make sure that the job reports under this name.")
        if before.contract is not None and before.contract.split_by:
            self.result.remarks.append(self._members_to_move(before.contract))
        if before.contract is not None and self._loses_contract:
            self.result.remarks.append(self._without_contract(before))

    def change_contracts(self) -> list[tuple[int, int]]:
        """See `_Plan`."""
        stored = store_contracts(self.caller, self.backend, self.changed, lambda fault: None) if self.changed else []
        old = {contract.name: contract for contract in self.own}
        for new in self.changed:
            record_monitor(self.registry.notes, old[new.name], new, self.registry.now(), self.backend.notes.write)
        return [row.place for row in stored]

    def _plan_contracts(self) -> None:
        rival = next((one for one in self.own if selects_only(one, self.new_name)), None)
        for contract in self.visible:
            selects = contract.tenant == self.tenant and selects_only(contract, self.name)
            if selects and rival is not None:
                self._leave(contract, f"{self.new_name} already has the contract {rival.name}")
                selects = False
            if not selects and not depends_on(contract, self.tenant, self.name):
                continue
            if contract.tenant != self.tenant:
                self._leave(contract, f"it belongs to tenant {contract.tenant}")
            elif obstacle := self.obstacle(contract):
                self._leave(contract, obstacle)
            else:
                self._change(contract, selects)
        if self.changed:
            self.result.remarks.append("If you keep these contracts in files, change the name there too.")

    def _change(self, contract: Contract, selects: bool) -> None:
        try:
            self.changed.append(with_new_name(contract, self.name, self.new_name, in_selector=selects))
        except ContractError as error:
            self._leave(contract, f"it would be invalid ({error.faults[0].render()})")
            return
        self._loses_contract |= selects
        self.result.contracts.append(contract.name)
        self.add(f"The contract {contract.name} {'selects' if selects else 'refers to'} {self.new_name}.")

    def _leave(self, contract: Contract, why: str) -> None:
        self.result.remarks.append(f"The contract {contract.name} still names {self.name}, because {why}.")

    def _next_contract(self, old: Contract | None, existing: Contract | None) -> Contract | None:
        """Return the contract that will judge the runs under the new name."""
        if found := next((one for one in self.changed if selects_only(one, self.new_name)), existing):
            return found
        pattern = (old.series or old.names) if old else None
        if old is None or pattern is None or not pattern.matches(self.name) or pattern.matches(self.new_name):
            return old
        if not selects_only(old, self.name):
            self.result.remarks.append(
                f"The contract {old.name} selects {pattern.pattern}, which does not match {self.new_name}. "
                "Change its selector, or monitor the new series."
            )
        return None

    def _members_to_move(self, contract: Contract) -> str:
        """Say that the members are not yet expected under the new name, and name those that have not run under it."""
        members = {one.row.run.member.labels for one in self.overview.members(self.tenant, self.name, _NAMED)}
        left = [
            ", ".join(map("=".join, labels))
            for labels in sorted(filter(None, members))
            if not self.overview.jobs.ask(latest_real_runs, self.tenant, self.new_name, LATEST, dict(labels), 1)
        ]
        sentence = f"Each {' and '.join(contract.split_by)} is expected only after its first run as {self.new_name}."
        return f"{sentence} These have not run under that name yet: {'; '.join(left)}." if left else sentence

    def _without_contract(self, before: Routing) -> str:
        """Say what is no longer noticed about a job that goes on reporting under the old name."""
        sentence = (
            f"A run that still reports as {self.name} has no contract, so its schedule, deadline and other "
            "requirements are not checked."
        )
        is_unheard = self.overview.notifies_no_one(before._replace(contract=None))
        return f"{sentence} Its failure would notify no one." if is_unheard else sentence

    def _plan_destinations(self, before: Routing, contract: Contract | None) -> tuple[str, ...]:
        """Give the new name the destinations of the old one, and return all that it will have.

        The old name keeps them, also those of its contract, because a host may go on reporting under it.
        """
        old = Subject(self.tenant, "series", self.name)
        new = old._replace(name=self.new_name)
        inherited = self.destinations(Subject(self.tenant, "contract", contract.name)) if contract else ()
        moved = sorted({*self.destinations(old), *set(before.destinations).difference(inherited)})
        own = tuple(sorted({*moved, *self.destinations(new)}))
        if len(own) > MAX_DESTINATIONS:
            raise UsageError(
                f"the new series would have {len(own)} destinations; remove all but {MAX_DESTINATIONS} first"
            )
        store = self.editor.store_destinations
        if moved:
            self.add(f"{self.new_name} notifies {', '.join(moved)}.", partial(store, new, own))
        if kept := tuple(sorted(set(before.destinations)))[:MAX_DESTINATIONS]:
            sentence = f"A run that still fails under the name {self.name} notifies {', '.join(kept)}."
            self.add(sentence, partial(store, old, kept))
        return own + inherited

    def _plan_settings(self, before: Routing) -> Settings:
        """Copy the settings and move the repeating pause, and return the settings that the new name will have.

        The old name keeps its settings and gets those of its contract, because receivers select its failures by them.
        """
        old, new = (self.registry.settings(self.tenant, name) for name in (self.name, self.new_name))
        is_former_name = any(one.renamed_to for one in self.registry.breaks(self.tenant, self.new_name)[-1:])
        weaker, stronger = (new, old) if is_former_name else (old, new)
        values = (self.tenant, self.new_name, weaker.fields | stronger.fields, weaker.labels | stronger.labels)
        if names := [*sorted(old.fields), *(["labels"] if old.labels else [])]:
            exception = "" if is_former_name else ", unless it has its own"
            sentence = f"{self.new_name} gets these settings{exception}: {', '.join(names)}."
            self.add(sentence, partial(self.editor.describe, *values))
        if self._loses_contract:
            self._steps.append(partial(self.editor.describe, self.tenant, self.name, before.profile.fields, {}))
        if pause := self.registry.repeating_pause(self.tenant, self.name):
            store = partial(self.editor.set_repeating_pause, self.tenant)
            if self.registry.repeating_pause(self.tenant, self.new_name) is None:
                sentence = f"The pause every {pause.every} moves to {self.new_name}."
                self.add(sentence, partial(store, self.new_name, pause), partial(store, self.name, None))
        return self.editor.described(*values)

    def _plan_silences(self) -> None:
        put = partial(self.backend.notes.put, SILENCES)
        for ident, silence, is_own in self.silences():
            moved = replace(silence, series=self.new_name, tenant=exactly(self.tenant))
            if is_own:
                self.add(f"The silence {ident} moves to {self.new_name}.", partial(put, ident, moved))
            else:
                copy = sha256(repr((ident, self.tenant, self.new_name)).encode()).hexdigest()[:8]
                sentence = f"The silence {ident} can cover other tenants, so {self.new_name} gets the copy {copy}."
                self.add(sentence, partial(put, copy, moved))

    def _plan_shares(self) -> None:
        if not (tenants := self.registry.shared_with(self.tenant, self.name)):
            return
        names = ", ".join(tenants)
        if self.caller.principal.may("admin"):
            self.add(
                f"{self.new_name} is shared with {names} instead.",
                partial(self.editor.share, self.tenant, self.new_name, added=tenants),
                partial(self.editor.share, self.tenant, self.name, removed=tenants),
            )
        else:
            self.result.remarks.append(
                f"{self.new_name} is not shared with {names}, because only an admin may share it."
            )
        self.result.remarks.append(f"Ask {names} to change the name in any contract that requires {self.name}.")


class _Deletion(_Plan):
    """The steps of a deletion."""

    def __init__(self, caller: Caller, backend: Backend, tenant: str, name: str, reason: str) -> None:
        super().__init__(caller, backend, tenant, name, reason)
        self._plan_contracts()
        if tenants := self.registry.shared_with(self.tenant, name):
            if not caller.principal.may("admin"):
                raise Forbidden("this series is shared with other tenants; ask an admin to delete or to unshare it")
            unshare = partial(self.editor.share, self.tenant, name, removed=tenants)
            self.add(f"It is no longer shared with {', '.join(tenants)}.", unshare)
        for ident, _, is_own in self.silences():
            if is_own:
                self.add(f"The silence {ident} ends.", partial(backend.notes.delete, SILENCES, ident))
        self.add(
            "Its settings and destinations are removed, its alerts close, and it leaves all pages, lists and searches.",
            self._clear_settings,
            partial(self.editor.store_destinations, Subject(self.tenant, "series", name), ()),
            partial(self.editor.set_repeating_pause, self.tenant, name, None),
            partial(self.editor.mark_deleted, self.tenant, name),
        )
        self.result.remarks.append("The certified log and reports keep its runs. A new run brings the series back.")

    def change_contracts(self) -> list[tuple[int, int]]:
        """See `_Plan`."""
        return [self.backend.commands.remove_contract(self.tenant, name) for name in self.result.contracts]

    def _plan_contracts(self) -> None:
        for contract in self.visible:
            if contract.tenant == self.tenant and selects_only(contract, self.name):
                if obstacle := self.obstacle(contract):
                    raise UsageError(
                        f"the contract {contract.name} cannot be removed, because {obstacle}; remove that first"
                    )
                self.result.contracts.append(contract.name)
                clear = partial(self.editor.store_destinations, Subject(self.tenant, "contract", contract.name), ())
                self.add(f"The contract {contract.name} is removed.", clear)
            elif depends_on(contract, self.tenant, self.name):
                self.result.remarks.append(
                    f"The contract {contract.name} still requires {self.name}, so its runs will miss; edit it."
                )
        if self.result.contracts:
            self.result.remarks.append("If you keep its contract in a file, remove that too, or the series returns.")

    def _clear_settings(self) -> None:
        old = self.registry.settings(self.tenant, self.name)
        self.editor.describe(self.tenant, self.name, dict.fromkeys(old.fields, ""), dict.fromkeys(old.labels, ""))
