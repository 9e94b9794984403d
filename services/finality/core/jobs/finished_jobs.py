"""Stores finished jobs compactly in memory, as an insertion-ordered mapping from job key to state item.

There can be ten million finished jobs, and few are ever read again. Only the latest are kept in a dictionary. Older
ones are stored in compressed pages of 128 jobs, which need a fifth of the memory.

Late evidence usually arrives soon after a job ended, or for many jobs in the order in which they ended, so a few
recently used pages are cached uncompressed. Any other lookup costs about as much as folding a few events.

Every new job needs a membership test, so an index of hashes rules out absent keys without reading a page.
"""

from __future__ import annotations

from collections.abc import Iterator, MutableMapping

from finality.core.jobs.key_index import KeyIndex
from finality.core.jobs.row_compression import Packing

__all__ = ["FinishedJobs"]

_Page = dict[str, bytes]
_FULL = 128  # jobs per page
_LATEST = 1_024  # the latest jobs, which are never compressed
_MAX_UNCOMPRESSED = 16_384  # maximum of uncompressed jobs; usually more than finish between two digests
_OPEN = 32  # cached pages

_pages: Packing[_Page] = Packing(dict[str, bytes])


class FinishedJobs(MutableMapping[str, bytes]):
    """A compressed mapping of finished jobs.

    It may be modified during iteration. A key that is present throughout is yielded exactly once.
    """

    __slots__ = ("_first", "_index", "_latest", "_next", "_older", "_open", "_packed")

    def __init__(self) -> None:
        self._latest: _Page = {}
        self._index = KeyIndex()  # covers all jobs that are not in `_latest`
        self._packed: dict[int, bytes] = {}  # by page number, except pages that changed while cached
        self._open: dict[int, _Page] = {}  # cached pages, least recently used first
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
        """Store a job that is new or not yet compressed. This skips the search through the pages."""
        self._latest[key] = item
        if len(self._latest) > _MAX_UNCOMPRESSED:
            self.pack()

    def put_all(self, jobs: _Page) -> None:
        """Store several finished jobs that are new or not yet compressed, in order."""
        self._latest |= jobs
        if len(self._latest) > _MAX_UNCOMPRESSED:
            self.pack()

    def pack(self) -> None:
        """Compress all but the latest jobs into pages. This is cheapest soon after they were used."""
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
        """Whether the page exists, which it does until all of its jobs are removed."""
        return number in self._packed or number in self._open

    def _find(self, key: object) -> int | None:
        """Return the number of the page that contains a job and cache that page, or return None."""
        for number in self._index.pages(key):
            if self._holds(number) and key in self._page(number):
                return number
        return None

    def _page(self, number: int) -> _Page:
        """Return a page uncompressed and cache it. If the cache is full, evict the least recently used page."""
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
