"""Finished jobs in memory: a mapping from key to state item, in the order in which they were added.

There may be ten million, and hardly any is asked for again. So only the latest lie in a dictionary; older ones stand on
pages of 128, which are packed. That takes a fifth of the room.

Late evidence comes mostly soon after the end, or for many jobs in the order in which they ended: for these a few pages
stay open once they were used. Any other takes as long as folding some events.

Whether a job is there is asked for each new one: an index of hashes says no without looking at any page.
"""

from __future__ import annotations

from collections.abc import Iterator, MutableMapping

from finality.core.jobs.key_index import KeyIndex
from finality.core.jobs.packing import Packing

__all__ = ["FinishedJobs"]

_Page = dict[str, bytes]
_FULL = 128  # jobs of a page
_LATEST = 1_024  # jobs that are never packed
_MOST = 16_384  # jobs that are not packed yet: more than end between two digests, mostly
_OPEN = 32  # pages

_pages: Packing[_Page] = Packing(dict[str, bytes])


class FinishedJobs(MutableMapping[str, bytes]):
    """See the module's head. It may change while it is gone through: what is there all the time comes once."""

    __slots__ = ("_first", "_index", "_latest", "_next", "_older", "_open", "_packed")

    def __init__(self) -> None:
        self._latest: _Page = {}
        self._index = KeyIndex()  # of all others
        self._packed: dict[int, bytes] = {}  # pages by number, but for those that changed since they were opened
        self._open: dict[int, _Page] = {}  # the one that was used last at the end
        self._first = 1  # no page has a smaller number
        self._next = 1  # number of the next page
        self._older = 0  # jobs on pages

    def __len__(self) -> int:
        return len(self._latest) + self._older

    def __contains__(self, key: object) -> bool:
        return key in self._latest or (bool(self._index.pages(key)) and self._find(key) is not None)

    def __getitem__(self, key: str) -> bytes:
        item = self._latest.get(key)
        if item is not None:
            return item
        number = self._find(key)
        if number is None:
            raise KeyError(key)
        return self._open[number][key]

    def __setitem__(self, key: str, item: bytes) -> None:
        number = None if key in self._latest else self._find(key)
        if number is None:
            self.put(key, item)
        elif self._open[number][key] != item:
            self._open[number][key] = item
            self._packed.pop(number, None)

    def put(self, key: str, item: bytes) -> None:
        """Set a job that is new, or not packed yet: saves looking for it elsewhere."""
        self._latest[key] = item
        if len(self._latest) > _MOST:
            self.pack()

    def put_all(self, jobs: _Page) -> None:
        """As `put`, for several jobs in their order."""
        self._latest |= jobs
        if len(self._latest) > _MOST:
            self.pack()

    def pack(self) -> None:
        """Put all but the latest jobs on pages. It costs less soon after they were used."""
        jobs = list(self._latest.items())
        whole = max(len(jobs) - _LATEST, 0) // _FULL * _FULL
        for at in range(0, whole, _FULL):
            page = dict(jobs[at : at + _FULL])
            self._packed[self._next] = _pages.pack(page)
            self._index.add(page, self._next, self._first)
            self._next += 1
        self._older += whole
        self._latest = dict(jobs[whole:])

    def __delitem__(self, key: str) -> None:
        if key in self._latest:
            del self._latest[key]
        else:
            number = self._find(key)
            if number is None:
                raise KeyError(key)
            del self._open[number][key]
            self._packed.pop(number, None)
            self._older -= 1
            if not self._open[number]:
                del self._open[number]

    def __iter__(self) -> Iterator[str]:
        while self._first < self._next and not self._holds(self._first):
            self._first += 1
        number = self._first
        while number < self._next:
            if self._holds(number):
                yield from list(self._page(number))
            number += 1
        yield from list(self._latest)

    def _holds(self, number: int) -> bool:
        """The page is there: some of its jobs were not removed."""
        return number in self._packed or number in self._open

    def _find(self, key: object) -> int | None:
        """The page on which a job stands, open now; None when there is none."""
        for number in self._index.pages(key):
            if self._holds(number) and key in self._page(number):
                return number
        return None

    def _page(self, number: int) -> _Page:
        """Open a page; the one that was not used for the longest time is closed when there are too many."""
        page = self._open.pop(number, None)
        if page is None:
            page = _pages.unpack(self._packed[number])
        self._open[number] = page
        if len(self._open) > _OPEN:
            oldest = next(iter(self._open))
            closed = self._open.pop(oldest)
            if oldest not in self._packed:
                self._packed[oldest] = _pages.pack(closed)
        return page
