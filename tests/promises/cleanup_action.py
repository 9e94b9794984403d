"""A failed job requests a cleanup whose file says nothing about `rerun`, on the real services in virtual time."""

import subprocess
import tempfile
from pathlib import Path

from promises.configuration import Setup
from promises.managed_series import Teams
from promises.virtual.substitution import load_product


def a_cleanup_does_not_satisfy_the_failed_run(teams):
    submitted = []
    start = subprocess.Popen

    def sbatch(words, **options):
        submitted.append(words)
        return start(words, **options)

    subprocess.Popen = sbatch
    rule = {"on": "VIOLATED", "action": "cleanup", "budget": 3, "backoff": "5m", "expires": "1h"}
    teams.apply("acme", "train", compensations=[rule])
    job = teams.run("acme", "train", 1, "FAILED", message="out of memory")
    (words,) = submitted
    marks = [word.removeprefix("--job-name=finality-") for word in words if word.startswith("--job-name=")]
    labels = {"finality.dev/order": marks[0]} if marks else {}  # Slurm's source reads the mark from the job's name.
    teams.run("acme", "cleanup.sh", 2, labels=labels)
    assert [message["type"] for message in teams.sent("acme")] == ["finality.alert.opened"]
    teams.site.wait(1_000)
    assert teams.outcome(job) == "VIOLATED"
    assert "finality.alert.resolved" not in [message["type"] for message in teams.sent("acme")]
    assert len(submitted) == 1


if __name__ == "__main__":
    load_product()
    with tempfile.TemporaryDirectory() as folder:
        a_cleanup_does_not_satisfy_the_failed_run(Teams(Path(folder), [], Setup(actions=("cleanup",))))
