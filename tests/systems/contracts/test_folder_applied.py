"""`finality diff` and `finality apply` on a real site."""

from __future__ import annotations

import time

import pytest

from finality.core.notes import Notes, note_key
from finality.kafka.notes_topic import write_notes
from finality.settings import load_context
from finality.site.open_site import open_site
from serve.served import request, write_config
from support.command import finality
from support.waiting import until

HEAD = "apiVersion: finality.dev/v1alpha1\nkind: {}\nmetadata: {{name: {}, tenant: {}}}\n"


def contract(name, more="", tenant="acme"):
    return HEAD.format("StatefulJob", name, tenant) + f"spec:\n  selector: {{job: {name}}}\n  settle: 1s\n{more}"


def source(name, more=""):
    mapping = "spec:\n  id: id\n  name: job\n  phase: {from: status, map: {done: SUCCEEDED}}\n"
    return HEAD.format("Source", name, "acme") + mapping + more


@pytest.fixture
def site(serve, stack1, tmp_path):
    """A running site with the methods `write`, `run` and `states`."""
    config = write_config(tmp_path, stack1)
    served = serve(config)
    served.logs("alerts_begin")
    (tmp_path / "git" / ".github").mkdir(parents=True)
    (tmp_path / "git" / ".github" / "ci.yml").write_text("on: push\n")
    served.config = config
    served.write = lambda name, *documents: (tmp_path / "git" / name).write_text("---\n".join(documents))
    served.run = lambda *words: finality("--config", config, *words, folder=tmp_path)
    served.states = lambda *words: {
        f"{row['kind']} {row['name']}": row["state"]
        for row in served.run(*words, "-f", "git", "--json").document["documents"]
    }
    return served


def test_a_folder_is_applied_whole_or_not_at_all_and_pruned_within_its_tenants(site, tmp_path):
    site.write("all.yaml", source("shop"), contract("load"), contract("old"), contract("cluster"))
    site.write("other.yaml", contract("theirs", tenant="other"), source("legacy"))
    assert site.run("diff", "-f", "git").code == 1
    assert set(site.states("apply").values()) == {"new"}
    assert site.run("diff", "-f", "git").code == 0
    assert request(f"{site.url}/api/v1/events/shop", {"id": "1", "job": "load", "status": "done"})[0] == 202

    opened = open_site(load_context(str(site.config)), "primary")
    notes = Notes()
    owner = {"instance": "c", "resource": "StatefulJob/acme/cluster", "versions": []}
    notes.put_note(note_key("kubernetes-owner", "contract/acme/cluster"), owner, time.time_ns())
    write_notes({"primary": opened.kafka}, opened.names, notes)
    (tmp_path / "git" / "other.yaml").unlink()
    site.write("all.yaml", source("shop", "  at: when\n"), contract("load", "  deadline: 1h\n"))
    wanted = {
        "source shop": "changed",
        "source legacy": "removed",
        "contract load": "changed",
        "contract old": "removed",
    }
    hidden = contract("fresh", "  expect: {cron: '@daily'}\n").replace("job: fresh", "series: '*', job: 'loa[d]'")
    for documents, errors in (
        (
            (contract("a", "  deadline: soon\n"), source("b", "  colour: red\n")),
            ("bad.yaml:7", "bad.yaml:16", "2 errors"),
        ),
        ((contract("cluster", "  deadline: 1h\n"),), ("comes from Kubernetes",)),
        ((source("c", "  topics: [a]\n  cluster: nowhere\n"),), ("'nowhere' is not configured",)),
        ((hidden,), ("falls under 'load'",)),
    ):
        site.write("bad.yaml", *documents)
        done = site.run("apply", "-f", "git", "--prune")
        assert done.code == 2, done
        assert [text for text in errors if text not in done.err] == [], done
    (tmp_path / "git" / "bad.yaml").unlink()
    assert "spec.deadline: (none) -> 1h" in site.run("diff", "-f", "git").out
    assert site.states("apply", "--prune") == wanted
    assert set(site.states("diff", "--prune").values()) == {"same"}
    until(lambda: {row["name"] for row in site.get("contracts")} == {"load", "cluster", "theirs"}, "the new list")
    assert [(job["contract"], job["outcome"]) for job in site.get("jobs")["jobs"]] == [("load", "SATISFIED")]
