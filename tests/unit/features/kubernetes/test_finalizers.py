"""A collector that is behind changes a Job's finalizer only as that Job's latest version requires."""

import pytest

from finality.features.kubernetes import collector as collector_module
from finality.features.kubernetes.client import JOBS
from finality.features.kubernetes.finalizer import FINALIZER
from finality.features.kubernetes.streams import Item, Stream
from support.systems.argo_api import collecting

STREAM = Stream(JOBS, "")
AT = "2026-05-04T03:02:01Z"
RUNNING = {"startTime": AT, "active": 1}
COMPLETE = {"startTime": AT, "conditions": [{"type": "Complete", "status": "True", "lastTransitionTime": AT}]}


def frame(status, finalizers=(), kind="MODIFIED"):
    metadata = {"name": "load", "namespace": "batch", "uid": "1", "resourceVersion": "1", "finalizers": [*finalizers]}
    return Item(STREAM, kind, {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "status": status})


@pytest.mark.parametrize(
    ("frames", "expected"),
    [
        ([frame({}), frame(RUNNING), frame(RUNNING)], [True]),
        ([frame(RUNNING), frame(RUNNING, [FINALIZER])], []),
        ([frame(RUNNING), frame(COMPLETE)], []),
        ([frame(RUNNING), frame(RUNNING, kind="DELETED")], []),
        ([frame(RUNNING), frame(COMPLETE, [FINALIZER]), frame(COMPLETE, [FINALIZER])], [False]),
    ],
)
def test_a_batch_sends_at_most_one_request_for_a_job(tmp_path, monkeypatch, frames, expected):
    requests = []
    sent = []
    monkeypatch.setattr(collector_module, "set_finalizer", lambda client, job, is_wanted: requests.append(is_wanted))
    with collecting(tmp_path, 0, dict, sent.extend, "finalizer = true") as (_, _, collector):
        for item in frames:
            collector.take(item)
        collector.commit()
    assert sent
    assert requests == expected
