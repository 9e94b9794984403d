"""When a local site warns about its disk."""

import shutil
from pathlib import Path
from types import SimpleNamespace

import pytest

from finality.components.serve.disk_space import check_disk
from finality.runtime.failure_alerts import Failures

GB = 10**9


@pytest.mark.parametrize(
    ("total", "steps"),
    [
        (20 * GB, [(2.1, []), (1.9, ["DISK_LOW"]), (2.1, ["DISK_LOW"]), (2.3, [])]),
        (2_000 * GB, [(100, []), (4.9, ["DISK_LOW"]), (0.001, ["DISK_LOW", "DISK_FULL"]), (1, ["DISK_LOW"]), (6, [])]),
    ],
)
def test_the_alerts_follow_the_free_space_without_flapping(monkeypatch, total, steps):
    failures = Failures()
    for free, names in steps:
        monkeypatch.setattr(shutil, "disk_usage", lambda _, free=free: SimpleNamespace(total=total, free=free * GB))
        check_disk(Path("site"), failures)
        assert [row.name for row in failures.current()] == names, free
