"""The chart's placer: its settings, its rights, and which pods get its certificate."""

from __future__ import annotations

import yaml

from containers.helm_renderer import documents
from containers.pod_security import refusals
from containers.test_chart import example
from containers.test_chart_cluster import ADDRESSES, all_of, configuration, pods_of, rights

SETTINGS = {"tenants": {"shop": "gold"}, "zones": {"a": {"ratio": 0.8, "cpu": 400}}}
SETTINGS |= {"pools": {"all": {"workers": 40, "fleets": ["etl"]}}}
SCHEDULER = {"image": "example.invalid/kube-scheduler:1", "ignorable": False, "cluster": "east"}
ON = ADDRESSES | {"placer": {"enabled": True, "settings": SETTINGS}, "extraConfig": "[fleets.etl]\n"}


def test_the_placer_runs_alone_or_inside_serve_with_only_the_rights_that_it_needs(tmp_path):
    apart = ON | {"placer": ON["placer"] | {"scheduler": SCHEDULER}}
    found = documents(apart=apart, served=example("small") | ON, reused={"placer": None})
    for name, holders in (("apart", {"api", "placer", "scheduler"}), ("served", {"serve"}), ("reused", set())):
        pods = {own: pod["spec"] for own, pod in pods_of(found[name]).items()}
        assert {own for own, pod in pods.items() if "placer" in [row["name"] for row in pod["volumes"]]} == holders
        assert [refusals(pod) for pod in pods.values()] == [[]] * len(pods)
    needed = {("*", kind, verb) for kind in ("nodes", "pods") for verb in ("list", "watch")}
    assert rights(found["apart"], "placer") == needed | {("*", "pods/binding", "create")}
    assert rights(found["served"], "serve") > rights(found["apart"], "placer")
    options = configuration(found["apart"], "config", tmp_path).placement
    assert (options.enabled, options.zones["a"].cpu, options.pools["all"].workers) == (True, 400, 40)
    (text,) = [row["data"]["scheduler.yaml"] for row in all_of(found["apart"], "ConfigMap")]
    (extender,) = yaml.safe_load(text)["extenders"]
    assert (extender["urlPrefix"], extender["ignorable"]) == (f"{options.url}/extender/east", False)
    assert configuration(found["served"], "config", tmp_path).placement.url == "https://127.0.0.1:8092"
