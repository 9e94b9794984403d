"""Reconstructs the history of active sites from the genesis and epoch commands in a report's control topics."""

from __future__ import annotations

import json
from typing import Any, NamedTuple

from finality.core.errors import Failed
from finality.verify.drill_report.read_report_folder import Folder
from finality.verify.drill_report.read_topic_dumps import header, records
from finality.verify.refold import Refold
from finality.verify.refold.commands import epoch_command

Home = tuple[str, int]  # a site and a generation of its topics


class Takeover(NamedTuple):
    """A switchover or failover.

    `at` is the time of its epoch record in ms since 1970, and `since` is that of the previous one, or 0.
    """

    epoch: int
    old: Home
    new: Home
    at: int
    since: int
    is_forced: bool


class Commands:
    """The history of active sites.

    `genesis` is the genesis record's value, or b"" without a control topic. `first` and `leads` are the first and the
    final active site. `takeovers` is ordered by epoch, and `others` lists the genesis sites that are not active at the
    end.
    """

    def __init__(self, folder: Folder) -> None:
        self.genesis = b""
        self.first: Home = ("", 0)
        self.partitions = 0
        self.sites: list[str] = []
        found: dict[int, tuple[int, Home]] = {}
        forced: set[int] = set()
        for name in sorted(name for name in folder.files if name.endswith("/control.ndjson.gz")):
            for record in records(folder, name):
                kind = header(record.headers, "fn-kind")
                if kind == b"genesis" and not self.genesis:
                    self._begin(name, record.value or b"")
                command = epoch_command(record.value) if kind == b"command" else None
                if command is None or command["epoch"] < 2:
                    continue
                epoch = command["epoch"]
                home = (command["site"], command["generation"])
                if epoch not in found or record.timestamp < found[epoch][0]:
                    found[epoch] = (record.timestamp, home)
                if any(title == "fn-forced" for title, _ in record.headers):
                    forced.add(epoch)
        self.takeovers: list[Takeover] = []
        old = self.first
        since = 0
        for epoch, (at, home) in sorted(found.items()):
            self.takeovers.append(Takeover(epoch, old, home, at, since, epoch in forced))
            old = home
            since = at
        self.leads = old
        self.others = [site for site in self.sites if site != self.leads[0]]

    def _begin(self, name: str, value: bytes) -> None:
        try:
            genesis: dict[str, Any] = json.loads(value)
            self.first = (genesis["site"], genesis["generation"])
            self.sites = sorted([row["site"] for row in genesis["sites"]])
            self.partitions = genesis["partitions"]
            Refold(value, 0, *self.first)
            if type(self.partitions) is not int or not 1 <= self.partitions <= 4096:
                raise ValueError
            if type(self.first[1]) is not int or not all(
                isinstance(site, str) for site in (*self.sites, self.first[0])
            ):
                raise ValueError
        except ValueError, KeyError, TypeError, AttributeError, RecursionError:
            raise Failed(f"{name}: its first record is not a genesis") from None
        self.genesis = value
