"""While a site folds by version 1, its events are those that the release of that version gives."""

from __future__ import annotations

from finality.sources.base import SourceSettings
from finality.sources.older_fold_versions import as_folded
from finality.sources.registry import SOURCES

BORG = b"604046279,,3418309,4,3"


def test_revisions_require_fold_version_2() -> None:
    source = next(kind for kind in SOURCES if kind.name == "google-borg")(SourceSettings())
    new, old = (as_folded(source, fold).map(BORG, ()).events for fold in (2, 1))  # type: ignore[union-attr]
    assert [event.revision != "" for event in new] == [True] * len(new)
    assert new
    assert {(event.revision, event.revision_epoch) for event in old} == {("", "")}
    assert [event.phase for event in old] == [event.phase for event in new]


def test_kubernetes_keeps_revisions_on_fold_version_1() -> None:
    source = next(kind for kind in SOURCES if kind.name == "kubernetes")(SourceSettings())
    job = b'{"apiVersion":"batch/v1","kind":"Job","metadata":{"name":"a","uid":"u","resourceVersion":"7"},"status":{}}'
    assert [event.revision for event in as_folded(source, 1).map(job, ()).events] == ["7"]  # type: ignore[union-attr]
