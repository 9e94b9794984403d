"""The former names of renamed series, and the one rule that gives a name's current form."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping

import msgspec

from finality.core.note_collections import Collection, Limit
from finality.core.notes import Notes

REPORTED_AS = "finality.reported_as"  # the label of a run that has another name of its series than its job reports
REPORTED_PREFIX = f"{REPORTED_AS}."  # A run without room for that label has a metric whose name ends with its value.


class Rename(msgspec.Struct, frozen=True):
    """A rename, as the services other than the fold know it. `at` is in ms UTC.

    The defaults describe a rename that a release before 2.0 has stored.

    - `contracts`: the contracts in which that release replaced the name.
    - `is_copied`: the settings were copied to the new name, so those under the former name are out of date.
    - `is_logged`: the fold knows the rename. Until then, ingest gives each run the name that its contract selects.
    """

    tenant: str
    name: str
    new_name: str
    at: int
    contracts: tuple[str, ...] = ()
    is_copied: bool = True
    is_logged: bool = False


RENAMES = Collection(
    "series-rename",
    Rename,
    key="TENANT/SERIES",
    about="The new name of a renamed series",
    limit=Limit(1_000, "renamed series", "undo the renames whose old names are no longer needed", per_tenant=True),
    is_audited_by_writer=True,
)


Place = tuple[str, str]  # a tenant and a name


def add_rename(steps: dict[Place, str], tenant: str, name: str, new_name: str) -> None:
    """Give a name its next one, or free it if `new_name` is empty. A rename back to a former name frees that name."""
    steps.pop((tenant, name), None)
    if new_name not in ("", name):
        if _path(steps, tenant, new_name)[-1] == name:
            del steps[tenant, new_name]
        steps[tenant, name] = new_name


def _path(steps: Mapping[Place, str], tenant: str, name: str) -> list[str]:
    path = [name]
    while (following := steps.get((tenant, path[-1]))) is not None and following not in path:
        path.append(following)
    return path


class Aliases:
    """An immutable table of former names. `steps` has the next name of each, and `former` its current one.

    The names in `copied` have no settings of their own any more.
    """

    def __init__(self, steps: Mapping[Place, str], copied: Container[Place] = ()) -> None:
        self.steps = dict(steps)
        self._copied = copied
        paths = {place: _path(steps, *place) for place in sorted(steps)}
        self.former = {place: path[-1] for place, path in paths.items()}
        self._names: dict[Place, tuple[str, ...]] = {}
        for (tenant, name), path in sorted(paths.items(), key=lambda item: len(item[1])):
            self._names[tenant, path[-1]] = (*self._names.get((tenant, path[-1]), (path[-1],)), name)

    @classmethod
    def of(cls, renames: Iterable[Rename]) -> Aliases:
        """Apply stored renames in the order of their times."""
        steps: dict[Place, str] = {}
        ordered = sorted(renames, key=lambda one: (one.at, one.name))
        for one in ordered:
            add_rename(steps, one.tenant, one.name, one.new_name)
        return cls(steps, {(one.tenant, one.name) for one in ordered if one.is_copied} & steps.keys())

    def current(self, tenant: str, name: str) -> str:
        """Return the name that a series has now, given any of its names."""
        return self.former.get((tenant, name), name)

    def names(self, tenant: str, name: str) -> tuple[str, ...]:
        """Return all names of a series, given any of them. The current one comes first, and the oldest last."""
        return self._names.get((tenant, self.current(tenant, name)), (name,))

    def keys(self, tenant: str, name: str) -> tuple[str, ...]:
        """Return the names under which a series' settings are stored. The first one gets new settings."""
        if not self.former:
            return (name,)
        return tuple(one for one in reversed(self.names(tenant, name)) if (tenant, one) not in self._copied)


NO_ALIASES = Aliases({})


def aliases_of(notes: Notes, now: int) -> Aliases:
    """Return the aliases that these notes define. `now` is in ns UTC."""
    renames = RENAMES.all(notes, now)
    return Aliases.of(renames.values()) if renames else NO_ALIASES


def under_name(name: str, series: str, other: str) -> tuple[str, str]:
    """Return the name and the series that a job would have if it used another name of its series."""
    return other if series in ("", name) else name, series and other
