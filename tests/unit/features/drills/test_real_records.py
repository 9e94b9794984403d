"""Which source records a drill of the real namespace counts, and that it wants room for them before it begins."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import pytest

from finality.cli.drills import run_for_real
from finality.core.errors import DependencyError
from finality.core.names import Names
from finality.core.records import Record
from finality.features.drills.production import lifecycle, plan
from finality.features.drills.production.save_source_records import speaks_of
from finality.features.drills.production.saved_records import Extent
from finality.settings import Context, SourceOptions


@pytest.mark.parametrize(
    ("topic", "value", "speaks"),
    [
        ("canonical", b'{"job": "default/canonical/default/nightly/7", "phase": "SUCCEEDED"}', True),
        ("canonical", b"no event", True),  # ingest keeps it as rejected
        ("unheard", b"of no shape", True),  # likewise
        ("gitlab", b'{"object_kind": "push"}', False),
        ("hooks", b'{"object_kind": "push"}', False),  # pinned to GitLab
    ],
)
def test_a_source_record_counts_only_if_ingest_produces_output_for_it(topic: str, value: bytes, speaks: bool) -> None:
    context = Context(sites={}, sources={"gitlab": SourceOptions(topics=("hooks",))})
    names = Names.of("acme")
    record = Record(0, 0, None, value, (), 0)
    assert speaks_of(context, names)(names.raw(topic), record) is speaks


def test_a_drill_does_not_start_without_disk_space_for_its_report(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    out = tmp_path / "not" / "there" / "yet"
    conducted: list[int] = []

    def drill(records: int) -> None:
        planned = SimpleNamespace(extent=Extent({}, records), lines=[], last="dr")
        monkeypatch.setattr(plan, "plan_of", lambda *_: planned)
        monkeypatch.setattr(lifecycle, "conduct_real", lambda *_: conducted.append(records))
        run_for_real("planned", Context(sites={}), "primary", "dr", out, None)

    drill(0)
    with pytest.raises(DependencyError, match="free some disk space, or choose another folder with --out"):
        drill(10**15)
    assert conducted == [0]
    assert not (tmp_path / "not").exists()
