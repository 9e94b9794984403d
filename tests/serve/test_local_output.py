"""A new local site keeps the output of a failed command, and `finality jobs logs` prints it."""

import pytest

from serve.local_site import local_site
from support.command import finality
from support.waiting import until

pytestmark = pytest.mark.release
SCRIPT = "echo WARNING: password=hunter2 is old >&2; seq 100000 >&2; echo ERROR: login failed >&2; exit 3"


def test_the_output_of_a_failed_command_is_printed_until_it_is_redacted(tmp_path):
    with local_site(tmp_path, tmp_path) as site:
        variables = {"FINALITY_URL": site.url, "FINALITY_SPOOL": str(tmp_path / "spool")}
        assert finality("exec", "--name", "backup", "--", "sh", "-c", SCRIPT, folder=tmp_path, **variables).code == 3

        def failed():
            finality("exec", "--flush", folder=tmp_path, **variables)  # A busy site may not have responded in time.
            return [job["key"] for job in (site.get("jobs") or {}).get("jobs", ()) if job["phase"] == "FAILED"]

        (key,) = until(failed, "the failed run")

        def printed(*options):
            return finality("jobs", "logs", key, *options, folder=tmp_path).out

        until(lambda: "bytes omitted" in printed(), "the stored output")
        lines = printed().splitlines()
        assert lines[0] == "WARNING: password=*** is old"
        assert lines[-1] == "ERROR: login failed"
        assert printed("--api", site.url).splitlines() == lines
        counts = {labels["result"]: count for labels, count in site.metric("finality_run_outputs_total")}
        assert counts["stored"] >= 1
        assert counts["dropped"] == 0
        assert finality("jobs", "redact", key, folder=tmp_path).code == 0
        until(lambda: printed() == printed("--api", site.url) == "", "the redaction")
