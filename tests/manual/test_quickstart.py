"""The quickstart works as written, from an empty folder to a failed job, its alert and a rerun."""

from __future__ import annotations

import json

from manual.pages import Quickstart, user_shell
from serve.served import request


def test_the_quickstart_prints_what_the_page_shows(tmp_path):
    with user_shell(tmp_path) as shell:
        quickstart = Quickstart(shell)
        quickstart.follow(6)
        jobs = json.loads(request(f"{quickstart.url}/api/v1/jobs")[1])["jobs"]
        assert {job["name"]: job["outcome"] for job in jobs} == {"monday": "VIOLATED", "tuesday": "SATISFIED"}
        alerts = json.loads(request(f"{quickstart.url}/api/v1/job-alerts")[1])
        assert [(alert["contract"], alert["cause"]) for alert in alerts] == [("nightly", "VIOLATED")]
        quickstart.follow(7)
    assert list((tmp_path / "quickstart/.finality/stack/local/run").iterdir()) == []
