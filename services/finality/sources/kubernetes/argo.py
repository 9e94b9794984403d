"""Reads the state of an Argo workflow and of each of its nodes, which become separate jobs.

A Retry node is one job whose attempts are its children. The children are jobs of the kind `workflow-node-attempt`, so
that a contract on nodes does not mistake a failed first attempt for a failed node. Nodes have no revision of their own.
They are written with the workflow and use its `resourceVersion`.

A controller that reprocesses an old pod writes a start time later than the finish time (recorded example:
`failed-retries-tjjsc`). The start time is then dropped and the anomaly is reported, so that no duration is negative.

A stopped workflow has `spec.shutdown` set. Nodes that were ended by the stop show this only in their message. Argo
can leave a node open when its workflow ends, and never runs it again, so such a node ends with the workflow.

Large workflows store their nodes in `compressedNodes` or in Argo's database (`offloadNodeStatusVersion`). gzip and zstd
are unpacked here within limits. Other nodes, such as those compressed with Brotli, are reported as unreadable. The
workflow's own state is always plain text, so it is never lost with them.

Source: Argo Workflows `pkg/apis/workflow/v1alpha1/workflow_types.go`.
"""

from __future__ import annotations

import base64
import zlib
from collections.abc import Iterator

from finality.core.errors import Rejected
from finality.core.event import ENDED
from finality.sources.kubernetes.status_strings import JsonObject, State, phase_of, why_told
from finality.sources.reading.payload import MAX_BYTES, clip, json_object, object_at, text_at

_WAITS = ("Suspend",)
# message prefixes of nodes ended by a workflow stop
_STOPPED = ("Stopped with strategy ", "workflow shutdown with strategy")
_ZSTD = b"\x28\xb5\x2f\xfd"
_MAX_NODES = 16_384  # This is more than the number of real nodes, at about 300 bytes each, that fit into a payload.


class Node:
    """One workflow node. `attempt_of` is the ID of the Retry node that this node is an attempt of, or ""."""

    __slots__ = ("attempt_of", "host", "id", "message", "name", "state", "type")

    def __init__(self, ident: str, name: str, attempt_of: str, state: State, kind: str, message: str = "") -> None:
        self.id = ident
        self.host = ""
        self.message = message
        self.name = name
        self.attempt_of = attempt_of
        self.state = state
        self.type = clip(kind, 128)


def workflow(box: JsonObject) -> State:
    """Return the state of a workflow.

    The label `workflows.argoproj.io/phase` is ignored, because it is a copy that may be ahead of the status.
    """
    status = object_at(box, "status")
    state = _state(status)
    if state.phase in ("FAILED", "CANCELLED") and (strategy := text_at(box, "spec", "shutdown")):
        # A CronWorkflow with `concurrencyPolicy: Replace` terminates a run too, but names no actor.
        is_by_hand = strategy != "Terminate" or text_at(box, "metadata", "labels", "workflows.argoproj.io/actor")
        return state._replace(phase="CANCELLED", reason="USER" if is_by_hand else "TERMINATED")
    if state.phase == "RUNNING" and text_at(box, "spec", "shutdown"):
        return state._replace(phase="CANCELLING")
    if state.phase == "RUNNING" and object_at(box, "spec").get("suspend") is True:
        return state._replace(phase="PAUSED")
    return state


def _state(box: JsonObject) -> State:
    """Return the state of a node or of a workflow's `status` object."""
    word = text_at(box, "phase")
    start = text_at(box, "startedAt")
    end = text_at(box, "finishedAt")
    if not word:
        return State("RUNNING" if start else "PENDING", start=start)
    phase, reason = phase_of(word) or ("INCONCLUSIVE" if end else "UNKNOWN", "")
    if phase in ("PENDING", "RUNNING", "UNKNOWN"):
        end = ""
    elif phase == "FAILED":
        message = text_at(box, "message")
        phase, reason = ("CANCELLED", "USER") if message.startswith(_STOPPED) else (phase, why_told(message))
    return State(phase, clip(word, 128), reason, end, start, end)


def nodes_of(box: JsonObject) -> tuple[list[Node], list[str]]:
    """Return the nodes and notes on what was unreadable."""
    status = object_at(box, "status")
    rows = object_at(status, "nodes")
    unknown: list[str] = []
    if not rows and text_at(status, "compressedNodes"):
        try:
            rows = json_object(_unpacked(base64.b64decode(text_at(status, "compressedNodes"), validate=True)))
        except Rejected, ValueError, zlib.error:
            unknown.append("nodes:unreadable")
    elif not rows and text_at(status, "offloadNodeStatusVersion"):
        unknown.append("nodes:offloaded")
    # Each node becomes an event with the workflow's labels, so many tiny nodes could expand to gigabytes.
    if len(rows) > _MAX_NODES:
        return [], ["nodes:too many"]
    nodes = {ident: row for ident, row in rows.items() if type(row) is dict}
    if len(nodes) != len(rows):
        unknown.append("nodes:not an object")
    attempts = {ident: list(_attempts(row, nodes)) for ident, row in nodes.items() if text_at(row, "type") == "Retry"}
    owners = {child: ident for ident, children in attempts.items() for child in children}
    found = []
    for ident, row in nodes.items():
        state = _state(row)
        if state.phase == "RUNNING" and text_at(row, "type") in _WAITS:
            state = state._replace(phase="PAUSED")
        if ident in attempts:
            state = _retry(state, [nodes[child] for child in attempts[ident]])
        elif ident not in owners:
            state = state._replace(attempt=1)
        name = text_at(row, "displayName") or text_at(row, "name") or ident
        found.append(Node(ident, name, owners.get(ident, ""), state, text_at(row, "type"), text_at(row, "message")))
        found[-1].host = text_at(row, "hostNodeName")
    return found, unknown


def ended_with(node: State, whole: State) -> State:
    """Return a node's state, given that of its workflow."""
    if node.phase in ENDED or whole.phase not in ENDED:
        return node
    phase = "CANCELLED" if whole.phase == "CANCELLED" else "INCONCLUSIVE"
    start = "" if node.phase == "PENDING" else node.start
    return node._replace(phase=phase, reason="PARENT_ENDED", at=whole.end, start=start, end=whole.end)


def _attempts(row: JsonObject, nodes: dict[str, JsonObject]) -> Iterator[str]:
    """Yield the children of a Retry node that are attempts, in order. Hooks are skipped."""
    children = row.get("children")
    for child in children if type(children) is list else []:
        if type(child) is str and child in nodes and object_at(nodes[child], "nodeFlag").get("hooked") is not True:
            yield child


def _retry(state: State, children: list[JsonObject]) -> State:
    """Set a Retry node's attempt number. If the node is running and its last attempt failed, it is RETRYING."""
    last = _state(children[-1]) if children else None
    if state.phase == "RUNNING" and last is not None and last.phase == "FAILED":
        state = state._replace(phase="RETRYING")
    return state._replace(attempt=max(len(children), 1))


def _unpacked(packed: bytes) -> bytes:
    """Decompress gzip or zstd, and stop just beyond the payload limit. Raises `ValueError` or `zlib.error`."""
    if not packed.startswith(_ZSTD):
        return zlib.decompressobj(wbits=31).decompress(packed, MAX_BYTES + 1)
    try:
        from compression import zstd
    except ImportError as error:  # Python can be built without it.
        raise ValueError(error) from None
    try:
        return zstd.ZstdDecompressor().decompress(packed, MAX_BYTES + 1)
    except zstd.ZstdError as error:
        raise ValueError(error) from None
