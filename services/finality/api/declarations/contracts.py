"""The declarations of the operations on contracts."""

from typing import Any, Literal, NotRequired, TypedDict

import msgspec

from finality.api.declarations.operation import Wait, operation
from finality.formats.document_files import DocumentFiles
from finality.formats.if_version import IfVersion


class ContractCommand(TypedDict):
    """The command that applied or removed a contract, and the partitions that have processed it."""

    name: str
    number: int
    partitions: list[int]
    version: NotRequired[str]  # An applied contract has this and `changed`.
    changed: NotRequired[bool]
    tenant: NotRequired[str]  # A removed contract has this.


class ContractChanges(msgspec.Struct):
    """The commands of one request. The site has `partitions` partitions."""

    contracts: list[ContractCommand]
    partitions: int
    notes: list[str]


class AppliedContract(TypedDict):
    """The latest version of a contract, with the number of the command that applied it."""

    tenant: str
    name: str
    version: str
    number: int
    expected: dict[str, str]


class ListedContract(AppliedContract):
    """`last_selected` is empty if the contract has never selected a run, and null if that is unknown."""

    last_selected: str | None


class ShownContract(AppliedContract):
    """A contract with its document."""

    document: dict[str, Any]


class UnjudgedPeriod(TypedDict):
    """Scheduled runs that could not be judged, because reports from that time may be missing."""

    first: str
    last: str
    slots: int


class ScheduledRuns(TypedDict):
    """The upcoming and missed runs of a contract. `is_minded` is false until a validator monitors it."""

    tenant: str
    contract: str
    next: list[str]
    missed: list[dict[str, str]]
    is_minded: bool
    unjudged: NotRequired[list[UnjudgedPeriod]]


class ContractDifference(TypedDict):
    """How a file differs from the applied contract. Each field has its `path`, and the `old` and `new` value."""

    tenant: str
    name: str
    state: Literal["new", "changed", "same"]
    fields: list[dict[str, str]]


@operation("/operations/contracts/apply", "operator")
def apply_contracts(files: DocumentFiles, wait: Wait = 30) -> ContractChanges:
    """Applies the contracts in the files, and skips those that are unchanged."""


@operation("/operations/contracts/remove", "operator")
def delete_contract(name: str, tenant: str = "", wait: Wait = 30, if_version: IfVersion = None) -> ContractChanges:
    """Removes a contract. If it was already removed, this only waits for the partitions."""


@operation("/operations/contracts/list", "reader")
def list_contracts() -> list[ListedContract]:
    """Lists the latest version of every applied contract, and when it last selected a run."""


@operation("/operations/contracts/show", "reader")
def show_contract(name: str, tenant: str = "") -> ShownContract:
    """Returns the latest version of a contract with its document."""


@operation("/operations/contracts/expected", "reader")
def list_expected_runs() -> list[ScheduledRuns]:
    """Lists the upcoming and missed runs of each contract that has a schedule."""


@operation("/operations/contracts/diff", "reader")
def compare_contracts(files: DocumentFiles) -> list[ContractDifference]:
    """Compares the contracts in the files with the applied ones."""


@operation("/operations/contracts/tenant", "reader")
def resolve_namespace(namespace: str) -> str:
    """Returns the tenant that the site gives to a document with this `metadata.namespace`."""
