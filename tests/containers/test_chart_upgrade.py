"""A release of the last chart upgrades with the steps of docs/operate/UPGRADE.md, and keeps its volumes."""

import pytest
import yaml

from containers.helm_renderer import CHART, documents
from containers.test_chart_cluster import ADDRESSES, ON
from support.released_source import LAST_RELEASE, unpack_source

IMMUTABLE = {
    "StatefulSet": ("selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates"),
    "Deployment": ("selector",),
    "DaemonSet": ("selector",),
    "Service": ("clusterIP",),
    "Job": ("template",),
}
KEPT = {"index": {"persistent": True}}
POSTGRES = {"index": {"url": "postgresql://finality@postgres/finality"}}
VALUES = {
    "default": {},
    "addresses": ADDRESSES,
    "manual": ADDRESSES | KEPT,
    "one pod of the manual": ADDRESSES | KEPT | {"serve": ON},
    "one pod": ADDRESSES | {"serve": ON},
    "postgres": ADDRESSES | POSTGRES,
    "one pod with postgres": ADDRESSES | POSTGRES | KEPT | {"serve": ON},
    "standby": {"site": "dr", "standby": True, "existingSecret": "own"} | KEPT,
    "own class": ADDRESSES | {"index": {"persistent": True, "size": "9Gi", "storageClass": "fast"}},
}
ORPHANED = dict.fromkeys(("default", "addresses", "manual", "postgres", "standby", "own class"), ("voter",))
ORPHANED |= {"one pod": ("serve",), "large": tuple(f"voter-{slot}" for slot in range(4))}
WITHOUT_VOLUMES = {"voters": {"persistent": False}, "index": {"persistent": False}}


@pytest.fixture(scope="module")
def renderings(tmp_path_factory):
    """The objects of the last chart and of this one, by the name of the values."""
    old = unpack_source(LAST_RELEASE, tmp_path_factory.mktemp("released")) / "deploy" / "helm"
    values = VALUES | {name: yaml.safe_load((old / f"values-{name}.yaml").read_text()) for name in ("small", "large")}
    before = documents(old, **values)
    before |= {"shipped small": before["small"], "opted out": before["addresses"], "reused": before["default"]}
    values["shipped small"] = yaml.safe_load((CHART / "values-small.yaml").read_text())
    values["opted out"] = ADDRESSES | WITHOUT_VOLUMES
    values["reused"] = yaml.safe_load((old / "values.yaml").read_text())
    values["reused"]["voters"] |= dict.fromkeys(("persistent", "size", "storageClass"))  # None hides a default.
    after = documents(**values)
    return {name: (immutable_fields(before[name]), immutable_fields(after[name])) for name in values}


def immutable_fields(rows):
    return {
        (row["kind"], row["metadata"]["name"].removeprefix("try-"), field): row["spec"].get(field)
        for row in rows
        for field in IMMUTABLE.get(row["kind"], ())
    }


@pytest.mark.parametrize("name", [*VALUES, "small", "shipped small", "large", "opted out", "reused"])
def test_the_only_immutable_change_is_a_first_claim_and_no_claim_is_lost(renderings, name):
    before, after = renderings[name]
    changed = {key for key in before.keys() & after.keys() if before[key] != after[key]}
    assert changed == {("StatefulSet", one, "volumeClaimTemplates") for one in ORPHANED.get(name, ())}
    claims = {key: value for key, value in before.items() if key[2] == "volumeClaimTemplates" and value}
    assert {key: after.get(key) for key in claims} == claims
