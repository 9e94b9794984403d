"""Refreshes the screenshots in docs/images by following the quickstart: .venv/bin/python tests/manual/screenshots.py"""

from __future__ import annotations

import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from finality.lab.demo import packaged
from manual.pages import DOCS, Quickstart, user_shell
from serve.served import request
from support.servers.environments import clean_variables, programs_of
from support.waiting import until
from support.web.chromium import chromium

JOBS = "/jobs/default/canonical/laptop/nightly"


def capture(url: str, name: str, text: str, height: int) -> None:
    """Save the top of a page, once it shows this text."""
    script, image = Path(__file__).with_name("capture_page.py"), DOCS / "images" / f"{name}.png"
    command = [programs_of("browser") / "python", script, chromium(), url, text, str(height), image]
    subprocess.run(command, env=clean_variables(), check=True, timeout=300)
    print(f"wrote {image.relative_to(DOCS.parent)}")


def main() -> None:
    """The overview also shows the sample model runs, so that it has some variety."""
    with tempfile.TemporaryDirectory() as folder, user_shell(Path(folder)) as shell:
        quickstart = Quickstart(shell)
        quickstart.follow(6)
        capture(f"{quickstart.url}{JOBS}/monday", "failed-job", "VIOLATED", 430)
        capture(f"{quickstart.url}{JOBS}/tuesday", "rerun-job", "SATISFIED", 760)
        shell.tell(f"finality contracts apply {packaged('contracts/models.yaml')}")
        shell.tell(f"finality replay --source canonical {packaged('models.ndjson')}")
        until(lambda: "nightly-models" in request(f"{quickstart.url}/api/v1/job-alerts")[1], "the sample jobs")
        until(lambda: request(f"{quickstart.url}/api/v1/sites")[0] == 200, "the status of the site")
        capture(quickstart.url, "dashboard", "ranking-0309", 640)
        quickstart.follow(7)


if __name__ == "__main__":
    main()
