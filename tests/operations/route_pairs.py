"""The twenty operations that have one route for the dashboard and one for the command line."""

from typing import Any, NamedTuple

from operations.team_site import FAILED, contract, contract_file


class Request(NamedTuple):
    """`path` is below `/api/v1`. Its fields in braces, and those in the body's texts, are IDs of the site."""

    method: str
    path: str
    body: Any = None


class Pair(NamedTuple):
    """`dashboard` is None for a stream, which never ends."""

    dashboard: Request | None
    command: Request


def _get(path):
    return Request("GET", path)


def _operation(path, **fields):
    return Request("POST", f"operations/{path}", fields)


_START = [{"epoch": 1, "index": 0}] * 2
_SILENCE = {"tenant": "acme", "contract": "other", "reason": "test"}

QUERIES = {
    "jobs list": Pair(_get("jobs"), _operation("jobs/list", selection={})),
    "jobs show": Pair(_get(f"jobs/{FAILED}/contract-state"), _operation("jobs/show", key=FAILED)),
    "jobs follow": Pair(None, _operation("jobs/follow", selection={}, position=_START)),
    "alerts list": Pair(_get("job-alerts"), _operation("alerts/list")),
    "alerts why": Pair(_get(f"jobs/{FAILED}/notifications"), _operation("alerts/why", key=FAILED)),
    "alerts silences": Pair(_get("silences"), _operation("alerts/silences")),
    "contracts list": Pair(_get("contracts"), _operation("contracts/list")),
    "contracts expected": Pair(_get("expected"), _operation("contracts/expected")),
    "rollouts status": Pair(_get("rollouts"), _operation("rollouts/status")),
    "actions list": Pair(_get(f"jobs/{FAILED}/orders"), _operation("actions/list", job=FAILED)),
    "dead-letters list": Pair(_get("dead-letters"), _operation("dead-letters/list")),
    "site status": Pair(_get("sites"), _operation("site/status")),
}
CHANGES = {
    "jobs rerun": Pair(
        Request("POST", f"jobs/{FAILED}/rerun", {"action": "rerun"}),
        _operation("jobs/rerun", key=FAILED, action="rerun"),
    ),
    "contracts apply": Pair(
        Request("PUT", "contracts", {"text": contract("extra", after=[{"series": "laod"}])}),
        _operation("contracts/apply", files=[contract_file("extra", after=[{"series": "laod"}])]),
    ),
    "rollouts promote": Pair(
        Request("POST", "rollouts/acme/sync/promote"), _operation("rollouts/promote", name="sync", tenant="acme")
    ),
    "rollouts abort": Pair(
        Request("POST", "rollouts/acme/sync/abort"), _operation("rollouts/abort", name="sync", tenant="acme")
    ),
    "actions decide": Pair(
        Request("PUT", "approvals/{request}", {"decision": "approved"}),
        _operation("actions/decide", request="{request}", approve=True),
    ),
    "alerts silence": Pair(
        Request("POST", "silences", {**_SILENCE, "minutes": 5}),
        _operation("alerts/silence", silence={**_SILENCE, "owner": "", "begins": 0, "ends": 1_800_000_000_000}),
    ),
    "alerts unsilence": Pair(
        Request("DELETE", "silences/{silence}"), _operation("alerts/unsilence", silence="{silence}")
    ),
    "alerts close": Pair(Request("POST", "job-alerts/{alert}/close", {}), _operation("alerts/close", alert="{alert}")),
}
PAIRS = QUERIES | CHANGES
