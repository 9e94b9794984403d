"""An executor is killed at each of its steps, on real servers; the next one goes on, also at the other site."""

from __future__ import annotations

import json
import signal
from collections.abc import Callable
from contextlib import closing
from datetime import UTC, datetime

import pytest

from finality.features.actions.action_request import read_order
from finality.kafka.client.group_reader import progress_of
from finality.kafka.client.read_to_end import read_to_end
from finality.site.open_site import OpenSite
from support.cases.site_case import SiteCase
from support.command import finality
from support.waiting import until
from support.web.order_target import ActionTarget

pytestmark = pytest.mark.release
HEAD = "apiVersion: finality.dev/v1alpha1\nkind: {kind}\nmetadata: {{name: rerun, tenant: acme}}\nspec:\n  "
RULE = "settle: none\n  compensations: [{on: VIOLATED, action: rerun, backoff: 0s, expires: 30m}]\n"
FAILED = {"job": "acme/canonical/nightly/load/1", "phase": "FAILED", "attempt": 1}


def one_order(here: SiteCase, target: ActionTarget, knows_keys: bool) -> None:
    """Both sites run, and a job has failed."""
    (here.folder / "actions").mkdir()
    request = json.dumps({"url": f"{target.url}/run", "idempotent": knows_keys})
    (here.folder / "actions" / "rerun.yaml").write_text(HEAD.format(kind="Action") + f"http: {request}\n")
    (here.folder / "contract.yaml").write_text(HEAD.format(kind="StatefulJob") + RULE)
    now = datetime.now(UTC).isoformat()  # An older failure would count as imported, and get no action.
    (here.folder / "failed.ndjson").write_text(json.dumps(FAILED | {"at": now}) + "\n")
    here.config.write_text(f'{here.config.read_text()}\n[actions]\ntargets = ["{target.url}"]\n')
    for site in ("primary", "dr"):
        here.launch("reconciler", "--site", site, "--lease-ms", "1000")
        here.launch("projector", "--site", site)
    here.copier()
    here.launch("ingest")
    here.finality("contracts", "apply", str(here.folder / "contract.yaml")).assert_exits(0)
    here.finality("replay", "--source", "canonical", str(here.folder / "failed.ndjson")).assert_exits(0)


def has_passed_all(site: OpenSite) -> bool:
    """The executors of a site have stored that the order needs nothing more."""
    topic = site.names.topic("commands")
    group = site.names.group("executor")
    ordered = [
        record
        for partition in range(site.genesis.partitions)
        for record in read_to_end(site.kafka, topic, partition, 0, "read_committed")
        if read_order(record.value) is not None
    ]
    return any(progress_of(site.kafka, group, topic, row.partition).committed > row.offset for row in ordered)


@pytest.mark.parametrize(
    ("step", "knows_keys", "goes_on", "state", "requests"),
    [
        ("begun", True, "primary", "done", 1),
        ("begun", False, "primary", "in doubt", 0),
        ("answered", True, "dr", "done", 2),
        ("answered", False, "dr", "in doubt", 1),
        ("told", False, "dr", "done", 1),
    ],
)
def test_action_request_takes_effect_at_most_once(
    sites: Callable[..., SiteCase], step: str, knows_keys: bool, goes_on: str, state: str, requests: int
) -> None:
    here = sites(sources=("canonical",))

    def ended() -> list[str]:
        shown = finality("--config", here.config, "actions", "list", "--json", folder=here.folder).document["orders"]
        return [row["state"] for row in shown if row["state"] != "begun"]

    with closing(ActionTarget()) as target:
        one_order(here, target, knows_keys)
        here.launch("executor", "--at", f"order.{step}:1:kill").assert_exits(-signal.SIGKILL)
        if goes_on == "dr":
            here.take_over("--planned")
        following = here.launch("executor", "--site", goes_on)
        until(lambda: has_passed_all(here.dr if goes_on == "dr" else here.site), lambda: f"the offsets of {following}")
        assert until(ended, lambda: f"the end of the order; {following}") == [state]
        following.stop()
        assert len(target.seen) == requests
        assert len(target.effects) == min(requests, 1)
