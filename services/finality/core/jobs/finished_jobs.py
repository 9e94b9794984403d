"""Stores finished jobs compactly, as an insertion-ordered mapping from job key to state item.

There can be ten million finished jobs, and few are ever read again. Only the latest are kept in a dictionary. Older
ones are in compressed pages of up to 128 jobs, which a `Storage` keeps in memory or in a file.

Late evidence usually arrives soon after a job ended, or for many jobs in the order in which they ended, so a few
recently used pages are cached uncompressed. Any other lookup costs about as much as folding a few events.

Every new job needs a membership test, so an index of hashes rules out absent keys without reading a page.
"""

from __future__ import annotations

from collections.abc import Iterator, MutableMapping

from finality.core.jobs.key_index import KeyIndex
from finality.core.jobs.row_compression import Packing
from finality.core.jobs.storage import Storage

_Page = dict[str, bytes]
_FULL = 128  # jobs per page
_LATEST = 1_024  # the latest jobs, which `pack` does not compress
_MAX_UNCOMPRESSED = 16_384  # maximum of uncompressed jobs; usually more than finish between two digests
_OPEN = 32  # cached pages

_pages: Packing[_Page] = Packing(dict[str, bytes])


class FinishedJobs(MutableMapping[str, bytes]):
    """A compressed mapping of finished jobs.

    It may be modified during iteration. A key that is present throughout is yielded exactly once.
    """

    __slots__ = ("_first", "_index", "_latest", "_next", "_older", "_open", "_packed", "_recent", "_removed")

    def __init__(self, storage: Storage | None = None) -> None:
        storage = storage or Storage()
        self._latest: _Page = {}
        self._index = KeyIndex(storage.buckets)  # covers all jobs that are not in `_latest`
        self._packed = storage.pages  # by page number, except pages that changed while cached
        self._open: dict[int, _Page] = {}  # cached pages, least recently used first
        self._recent = 0  # the page that was used last
        self._removed: set[object] = set()  # keys that are on no page any more, and which the next digest looks up
        self._first = 1  # no page has a smaller number
        self._next = 1  # number of the next page
        self._older = 0  # jobs on pages

    def __len__(self) -> int:
        return len(self._latest) + self._older

    def __contains__(self, key: object) -> bool:
        return key in self._latest or self._find(key) is not None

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
            self._note_change(number)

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

    def page_of(self, key: str) -> int:
        """Return the page that probably has a job, or 0. Reading jobs in this order decompresses each page once."""
        return max(self._index.pages(key), default=0)

    def pack(self) -> None:
        """Compress all but the latest jobs into pages. This is cheapest soon after they were used."""
        self._pack_oldest(max(len(self._latest) - _LATEST, 0) // _FULL * _FULL)

    def store_all(self) -> None:
        """Make the storage's pages hold every job as it is now."""
        self._pack_oldest(len(self._latest))
        for number, page in self._open.items():
            if number not in self._packed:
                self._packed[number] = _pages.pack(page)

    def adopt_pages(self) -> Iterator[_Page]:
        """Take over the pages that an earlier process has stored, and yield each one. This mapping must be empty."""
        for number in sorted(self._packed):
            page = _pages.unpack(self._packed[number])
            self._first = self._first if self._older else number
            self._next = number
            self._count_page(page)
            yield page

    def begin_loading(self) -> None:
        """Make adding many jobs faster, at the cost of some memory until `end_loading`."""
        self._index.begin_bulk()

    def end_loading(self) -> None:
        """Move what `begin_loading` has kept in memory to the storage."""
        self.pack()
        self._index.end_bulk(self._first)

    def __delitem__(self, key: str) -> None:
        if key in self._latest:
            del self._latest[key]
        else:
            number = self._find(key)
            if number is None:
                raise KeyError(key)
            del self._open[number][key]
            self._note_change(number)
            self._removed.add(key)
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

    def _pack_oldest(self, count: int) -> None:
        self._removed = set()
        jobs = list(self._latest.items())
        for at in range(0, count, _FULL):
            page = dict(jobs[at : at + _FULL])
            self._packed[self._next] = _pages.pack(page)
            self._count_page(page)
        self._latest = dict(jobs[count:])

    def _count_page(self, page: _Page) -> None:
        self._index.add(page, self._next, self._first)
        self._next += 1
        self._older += len(page)

    def _note_change(self, number: int) -> None:
        if number in self._packed:
            del self._packed[number]

    def _holds(self, number: int) -> bool:
        """Whether the page exists, which it does until all of its jobs are removed."""
        return number in self._open or number in self._packed

    def _find(self, key: object) -> int | None:
        """Return the number of the page that contains a job and cache that page, or return None."""
        if key in self._open.get(self._recent, ()):  # Evictions and comparisons go through the jobs in order.
            return self._recent
        for number in () if key in self._removed else self._index.pages(key):
            if self._holds(number) and key in self._page(number):
                return number
        return None

    def _page(self, number: int) -> _Page:
        """Return a page uncompressed and cache it. If the cache is full, evict the least recently used page."""
        page = self._open.pop(number, None)
        if page is None:
            page = _pages.unpack(self._packed[number])
        self._open[number] = page
        self._recent = number
        if len(self._open) > _OPEN:
            oldest = next(iter(self._open))
            closed = self._open.pop(oldest)
            if oldest not in self._packed:
                self._packed[oldest] = _pages.pack(closed)
        return page
