"""The store of commands. It appends them to a site's control topic, and waits for the partitions to process them."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from finality.core.contracts.contract import Contract, Fault
from finality.core.log.commands import CommandRecord
from finality.features.actions.manual_rerun import rerun_job
from finality.features.contracts.apply import Stored, apply_all, removal_of, remove_contract
from finality.features.rollouts import commands as rollout_commands
from finality.features.rollouts.rollout_state import Ledger
from finality.site.active_site import give_command
from finality.site.await_command import Answers, await_command
from finality.site.contract_commands import logged_renames
from finality.site.open_site import OpenSite

CommandPlace = tuple[int, int]  # A command is identified by its epoch and its number.


class CommandStore:
    """Appends commands to a site's control topic, and waits for their results.

    Every method checks the current control topic. Raises `UsageError` at a standby site, and `DependencyError`.
    """

    def __init__(self, open_site: Callable[[], OpenSite]) -> None:
        self._open_site = open_site

    @property
    def partitions(self) -> int:
        """The number of partitions, each of which processes every command."""
        return self._open_site().genesis.partitions

    def can_rename(self) -> bool:
        """Whether the site's fold version knows the command that renames a series."""
        return logged_renames(self._open_site()) is not None

    def send(self, command: CommandRecord) -> CommandPlace:
        """Assign a command its epoch and sequence number, append it to the control topic, and return both numbers."""
        return give_command(self._open_site(), lambda epoch, number: replace(command, epoch=epoch, number=number)).place

    def wait(self, place: CommandPlace, wait_s: float, is_enough: Callable[[Answers], bool] | None = None) -> Answers:
        """Wait for a command's results, and return them by partition.

        The wait ends when every partition has a result, when `is_enough` returns true, or after `wait_s`.
        """
        return await_command(self._open_site(), place, wait_s, is_enough or (lambda answers: False))

    def apply_contracts(
        self,
        contracts: Sequence[Contract],
        warn: Callable[[Fault], None],
        on_stored: Callable[[Stored], None],
        if_version: str | None = None,
    ) -> list[Stored]:
        """Append the contracts that have changed. If one is rejected, those before it are still stored."""
        return apply_all(self._open_site(), contracts, warn, on_stored, if_version=if_version)

    def removal_of(self, tenant: str, name: str) -> CommandPlace | None:
        """Return the last command about a contract, if that command removed it."""
        return removal_of(self._open_site(), tenant, name)

    def remove_contract(self, tenant: str, name: str, if_version: str | None = None) -> CommandPlace:
        """Append the command that removes a contract."""
        return remove_contract(self._open_site(), tenant, name, if_version)

    def change_rollout(self, build: rollout_commands.Build) -> CommandPlace:
        """Append the command that `build` makes from the current rollouts."""
        return rollout_commands.send(self._open_site(), Ledger(), build)

    def rerun(self, command: CommandRecord, wait_s: float) -> None:
        """Append the request for a rerun, and wait for its result. Raises `UsageError` if the fold rejects it."""
        rerun_job(self._open_site(), command, wait_s)
