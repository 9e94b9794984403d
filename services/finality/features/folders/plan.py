"""The changes that make a site match some documents."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Any

import msgspec

from finality.core.contracts.contract_set import ContractSet
from finality.core.errors import UsageError
from finality.core.notes import Notes
from finality.features.contracts.admission import Admission
from finality.features.contracts.apply import applied_set, remove_contracts, store_contracts, tree_differences
from finality.features.folders.read_documents import Documents
from finality.features.folders.steps import Field, Kind, Step
from finality.features.placement.policy import POLICIES, policies_in
from finality.features.placement.policy_validation import admit_policies, capacity_in, has_solver
from finality.features.topics.apply import Change, apply_changes, read_catalog
from finality.features.topics.source_versions import Catalog
from finality.kafka.notes_topic import write_notes
from finality.site.open_site import OpenSite
from finality.sources.declared.document import encode_document

_Trees = Mapping[tuple[str, str], Any]


class Plan:
    """The differences between some documents and a site.

    - `steps`: one for each document.
    - `errors`: why the site would reject them. `warnings`: about the contracts that change.
    - `prune`: also remove the other documents of the tenants that appear.
    - `managed`: `KIND/TENANT/NAME` of all that the Kubernetes controller has applied. These are never removed or
      changed.
    - `notes`: the site's notes.
    - `catalog`: the applied Sources, if the caller already has them.
    """

    def __init__(
        self,
        site: OpenSite,
        documents: Documents,
        prune: bool,
        managed: Collection[str],
        notes: Notes,
        catalog: Catalog | None = None,
    ) -> None:
        self._notes = notes
        self._policies = policies_in(notes, time.time_ns())
        self._site = site
        self._documents = documents
        self._known = applied_set(site).documents
        named = (*documents.contracts, *documents.sources, *documents.policies)
        tenants = {tenant for tenant, _ in named} if prune else set()
        versions = [row.version for row in (catalog or read_catalog(site.context)).current()]
        sources = _steps(
            "source",
            {(row.tenant, row.name): row.document for row in versions},
            {key: msgspec.json.decode(encode_document(row)) for key, row in documents.sources.items()},
        )
        contracts = _steps(
            "contract",
            {
                key: msgspec.json.decode(document)
                for key, document in self._known.items()
                if key in documents.contracts or key[0] in tenants
            },
            {key: msgspec.json.decode(row.document) for key, row in documents.contracts.items()},
        )
        applied, wanted = ({key: row.tree for key, row in own.items()} for own in (self._policies, documents.policies))
        self.steps: list[Step] = []
        self.errors: list[str] = []
        self.warnings: list[str] = []
        for step in (*sources, *contracts, *_steps("policy", applied, wanted)):
            is_managed = f"{step.kind}/{step.tenant}/{step.name}" in managed
            if step.state != "removed" or (step.tenant in tenants and not is_managed):
                self.steps.append(step)
            if step.state == "changed" and is_managed:
                self.errors.append(
                    f"{step.kind} {step.tenant}/{step.name} comes from Kubernetes; change it with kubectl"
                )
        self._admit()

    def carry_out(self, done: Callable[[Step], None]) -> tuple[int, int] | None:
        """Apply the changes, and return the epoch and number of the last contract command, if there is one.

        The Sources come first, because storing them also checks them against the clusters' topics. Raises `UsageError`
        before anything has changed, or `DependencyError` at any point; it is then safe to start again.
        """
        site = self._site
        documents = self._documents
        sources = self._changes("source")
        if sources:
            changes = [Change(one.tenant, one.name, documents.sources.get((one.tenant, one.name))) for one in sources]
            for step, result in zip(sources, apply_changes(site.context, site.name, changes), strict=True):
                self.warnings += [f"source {step.tenant}/{step.name}: warning: {text}" for text in result.warnings]
                done(step)
        kept = [step for step in self._changes("contract") if step.state != "removed"]
        gone = [step for step in self._changes("contract") if step.state == "removed"]
        contracts = [documents.contracts[step.tenant, step.name] for step in kept]
        places = store_contracts(site, contracts, lambda index, _: done(kept[index]))
        places += remove_contracts(site, [(step.tenant, step.name) for step in gone], lambda at, _: done(gone[at]))
        self._store_policies(done)
        return max(places, default=None)

    def _store_policies(self, done: Callable[[Step], None]) -> None:
        steps = self._changes("policy")
        for step in sorted(steps, key=lambda step: step.state != "removed"):  # Removals make room below the limit.
            ident = f"{step.tenant}/{step.name}"
            policy = self._documents.policies.get((step.tenant, step.name))
            if policy is None:
                POLICIES.delete(self._notes, ident, time.time_ns())
            else:
                POLICIES.put(self._notes, ident, policy, time.time_ns())
        if steps:
            write_notes({self._site.name: self._site.kafka}, self._site.names, self._notes)
        for step in steps:
            done(step)

    def _changes(self, kind: Kind) -> list[Step]:
        return [step for step in self.steps if step.kind == kind and step.state != "same"]

    def _admit(self) -> None:
        """Validate each changed contract and policy against the set of contracts that will apply afterwards."""
        steps = {(step.tenant, step.name): step for step in self._changes("contract")}
        final = {key: document for key, document in self._known.items() if key not in steps}
        final |= {key: contract.document for key, contract in self._documents.contracts.items()}
        admission = Admission(self._site, final, notes=self._notes, stored=self._known)
        for key in sorted(steps.keys() & final.keys()):
            try:
                self.warnings += [fault.render() for fault in admission.admit(self._documents.contracts[key])]
            except UsageError as error:
                self.errors.append(str(error))
        self._admit_policies(ContractSet(final), {tenant for tenant, name in steps if (tenant, name) in final})

    def _admit_policies(self, contracts: ContractSet, with_new_contracts: set[str]) -> None:
        """Check the policies of each tenant whose policies or contracts change.

        A changed contract can conflict with any policy of its tenant. That check is skipped without the solver, which
        only a changed policy requires.
        """
        changed = {(step.tenant, step.name) for step in self._changes("policy")}
        final = {key: row for key, row in self._policies.items() if key not in changed} | dict(self._documents.policies)
        capacity = capacity_in(self._notes, time.time_ns())
        for tenant in sorted({tenant for tenant, _ in final}):
            names = [name for owner, name in changed & final.keys() if owner == tenant]
            is_whole = tenant in with_new_contracts
            if not names and not (is_whole and has_solver()):
                continue
            policies = [policy for key, policy in final.items() if key[0] == tenant]
            own = [contracts[key] for key in contracts if key[0] == tenant]
            try:
                warnings = admit_policies(policies, own, capacity, None if is_whole else names)
                self.warnings += [f"policies of tenant {tenant}: warning: {text}" for text in warnings]
            except UsageError as error:
                self.errors.append(str(error))


def _steps(kind: Kind, applied: _Trees, wanted: _Trees) -> Iterator[Step]:
    """Compare applied and wanted documents, and yield one step for each.

    Removals come last, so that renaming a contract leaves no job without one.
    """
    for key in (*sorted(wanted), *sorted(applied.keys() - wanted.keys())):
        fields = [Field(*row) for row in tree_differences(applied.get(key), wanted.get(key))]
        if key not in applied or key not in wanted:
            yield Step(kind, *key, "new" if key in wanted else "removed", fields)
        else:
            yield Step(kind, *key, "changed" if applied[key] != wanted[key] else "same", fields)
