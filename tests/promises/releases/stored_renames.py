"""A site at which release 1.3 has renamed a series is upgraded. Each function is one turn."""

from __future__ import annotations

import json

_NEEDS_ROWS = {"targetState": {"metrics": {"rows": "> 10"}}, "settle": "none"}


def before_upgrade(site):
    """The rename changes the selector and copies the share, which then ends under the new name only."""
    site.apply("acme", "load", **_NEEDS_ROWS)
    site.command("series", "set", "load", "--owner", "data")
    site.command("series", "share", "load", "--with", "beta")
    site.command("series", "rename", "load", "import")
    site.command("series", "unshare", "import", "--with", "beta")
    site.site.wait(30)


def after_upgrade(site):
    """The job still reports its old name, before, during and after the conversion."""
    site.site.wait(2)  # The API has to start.
    jobs = []
    for number in range(100):
        jobs.append(site.send("load", number, "SUCCEEDED", metrics={"rows": "0"}))
        if number == 3:
            assert site.site.command("site", "fold", "--blind", "--wait", "0")[0] == 0
        site.site.wait(1.5)
    site.site.wait(10)
    assert {site.outcome(job) for job in jobs} == {"VIOLATED"}
    entries = [json.loads(site.command("jobs", "show", job)["proof"]["entry"]) for job in (jobs[0], jobs[-1])]
    assert [entry["series"] for entry in entries] == ["import", "import"]
    assert entries[1]["reported_as"] == "load", "ingest no longer translates the name"
    assert site.request("beta", "series/shared") == []

    undo = ("series", "rename", "load", "import", "--undo")
    code, error = site.site.command(*undo)
    assert code == 2, error
    assert "apply that contract with the name 'load' first" in error, error
    site.apply("acme", "load", **_NEEDS_ROWS)
    site.command(*undo)
    site.site.wait(10)
    assert site.command("series", "show", "load")["owner"] == "data"
    assert site.request("beta", "series/shared") == []
