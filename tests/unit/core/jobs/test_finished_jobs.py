"""Finished jobs on packed pages say what a dictionary says, whatever is done to them."""

from __future__ import annotations

import random
from collections.abc import Sequence

import pytest

from finality.core.jobs import finished_jobs, key_index
from finality.core.jobs.finished_jobs import FinishedJobs
from finality.core.jobs.key_index import KeyIndex


@pytest.fixture(params=[(4, 3, 12, 2), (1, 0, 0, 1), (128, 1_024, 16_384, 32)], ids=["small", "tiny", "real"])
def pages(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Sizes at which a few jobs do what millions do, and the product's own."""
    for name, size in zip(("_FULL", "_LATEST", "_MAX_UNCOMPRESSED", "_OPEN"), request.param, strict=True):
        monkeypatch.setattr(finished_jobs, name, size)
    monkeypatch.setattr(key_index, "_BUCKET_MASK", request.param[0] - 1)


def change(rng: random.Random, jobs: FinishedJobs, plain: dict[str, bytes], number: int) -> None:
    """Do one thing to both: mostly what the fold does, now and then what it never does."""
    new = f"t/s/i/run/{number}"
    item = b"[%d]" % rng.randrange(10**9)
    known = rng.choice(list(plain)) if plain else new
    what = rng.random()
    if what < 0.6:
        jobs.put(new, item)
        plain[new] = item
    elif what < 0.7:
        key = rng.choice((known, f"t/s/i/run/{rng.randrange(number + 1)}"))  # it may have been removed before
        jobs[key] = item
        plain[key] = item
    elif what < 0.8 and plain:
        del jobs[known]
        del plain[known]
    elif what < 0.9:
        for key in list(plain)[: rng.randrange(12)]:
            del jobs[key]
            del plain[key]
    elif what < 0.97:
        jobs.pack()
    else:
        jobs.store_all()


@pytest.mark.usefixtures("pages")
@pytest.mark.parametrize("seed", range(12))
def test_finished_jobs_behave_like_a_dict(seed: int) -> None:
    rng = random.Random(seed)
    jobs = FinishedJobs()
    plain = dict[str, bytes]()
    for number in range(600):
        change(rng, jobs, plain, number)
        key = f"t/s/i/run/{rng.randrange(number + 2)}"
        assert (key in jobs, jobs.get(key), len(jobs)) == (key in plain, plain.get(key), len(plain))
        if number % 20 == 0:
            assert list(jobs.items()) == list(plain.items())
    with pytest.raises(KeyError):
        del jobs["t/s/i/run/none"]


@pytest.mark.usefixtures("pages")
def test_false_positives_in_the_key_index_are_harmless(monkeypatch: pytest.MonkeyPatch) -> None:
    """Two keys may have the same hash."""
    real = KeyIndex.pages

    def every(index: KeyIndex, key: object) -> Sequence[int]:
        return [*range(1, 40), *real(index, key)]

    monkeypatch.setattr(KeyIndex, "pages", every)
    test_finished_jobs_behave_like_a_dict(99)


@pytest.mark.usefixtures("pages")
def test_jobs_can_be_modified_during_iteration() -> None:
    """What was there all the time comes once, in order."""
    jobs = FinishedJobs()
    for number in range(300):
        jobs.put(f"t/s/i/run/{number}", b"[]")
    seen = []
    for number, key in enumerate(jobs):
        seen.append(key)
        jobs.put(f"t/s/i/run/{1000 + number}", b"[]")
        jobs[f"t/s/i/run/{299 - number // 2}"] = b"[1]"
        if number % 50 == 0:
            jobs.pack()
        if number == 400:
            break
    assert seen[:300] == [f"t/s/i/run/{number}" for number in range(300)]


def test_key_index_drops_rows_of_removed_pages(monkeypatch):
    """Jobs come and go for ever, and the index stays as large as what is there."""
    monkeypatch.setattr(key_index, "_BUCKET_MASK", 63)
    buckets = {}
    index = KeyIndex(buckets)
    sizes = []
    for page in range(1, 400):
        index.add([f"t/s/i/run/{page}/{number}" for number in range(256)], page, max(1, page - 40))
        sizes.append(sum(map(len, buckets.values())))
    assert 0 < max(sizes[100:]) <= 1.2 * sizes[60]
    assert all(page in index.pages(f"t/s/i/run/{page}/7") for page in range(359, 400))


def test_colliding_keys_return_all_their_pages() -> None:
    class Same(str):
        __slots__ = ()

        def __hash__(self) -> int:
            return -7

    index = KeyIndex()
    for page in range(1, 60):
        index.add([Same(str(page))], page, 1)
    assert sorted(index.pages(Same("new"))) == list(range(1, 60))


def test_jobs_are_sorted_by_their_pages_without_reading_any(monkeypatch: pytest.MonkeyPatch) -> None:
    jobs = FinishedJobs()
    keys = [f"t/s/i/run/{number}" for number in range(100 * 128)]
    jobs.put_all(dict.fromkeys(keys, b"[1]"))
    jobs.store_all()
    random.Random(1).shuffle(keys)
    read = []
    unpack = type(finished_jobs._pages).unpack
    monkeypatch.setattr(type(finished_jobs._pages), "unpack", lambda *words: read.append(1) or unpack(*words))
    assert all(jobs[key] for key in sorted(keys, key=jobs.page_of))
    assert len(read) == 100
