"""The names of one tenant's renamed series, in the second implementation."""

from __future__ import annotations

from typing import Any


class SeriesNames:
    """`following` has the next name of each former one."""

    def __init__(self) -> None:
        self.following: dict[str, str] = {}

    def change(self, name: str, new_name: str) -> None:
        """Apply a valid rename command."""
        self.following.pop(name, None)
        if new_name:
            if self.current(new_name) == name:
                del self.following[new_name]
            self.following[name] = new_name

    def current(self, name: str) -> str:
        """Return the name that a series has now."""
        while name in self.following:
            name = self.following[name]
        return name

    def all_of(self, name: str) -> list[str]:
        """Return the names of a series, ordered by the number of renames since each, and then alphabetically."""
        found: list[str] = []
        layer = [self.current(name)]
        while layer:
            found += layer
            layer = sorted(former for former, later in self.following.items() if later in layer)
        return found

    def in_entry(self, entry: dict[str, Any]) -> dict[str, Any]:
        """Return a delta, an outcome or an amendment under the current name of its series."""
        reported = entry.get("series") or entry.get("name", "")
        if reported not in self.following:
            return entry
        return respelled(entry, self.current(reported)) | {"reported_as": reported}


def respelled(said: dict[str, Any], other: str) -> dict[str, Any]:
    """Return a job's description with another name of its series."""
    reported = said.get("series") or said.get("name")
    return said | {field: other for field in ("name", "series") if said.get(field) == reported}
