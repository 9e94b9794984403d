"""A site works without its optional outputs, and an output that is turned on again has every record once."""

from __future__ import annotations

import pytest

from finality.kafka.client.read_to_end import read_to_end
from finality.settings import load_context
from finality.site.open_site import open_site
from serve.served import write_config
from support.waiting import until

pytestmark = pytest.mark.release
OFF = "[outputs]\ndeltas = false\noutcomes = false\n"
JOBS = [f"acme/canonical/prod/run/{number}" for number in range(3)]


def keys_in(site, topic):
    partitions = range(site.genesis.partitions)
    records = (read_to_end(site.kafka, site.names.topic(topic), one, isolation="read_committed") for one in partitions)
    return sorted(row.key.decode() for rows in records for row in rows if row.key and row.key.startswith(b"acme/"))


def test_outputs_can_be_turned_off_and_on_again(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1)
    settings = config.read_text()

    def run(job, outputs):
        config.write_text(settings + outputs)
        served = serve(config)
        until(lambda: served.page("/readyz")[0] == 200, "readiness")
        served.send(job, "FAILED")
        served.shows(job, "VIOLATED")
        return served, open_site(load_context(str(config)), "primary")

    served, site = run(JOBS[0], "")
    until(lambda: keys_in(site, "outcomes") == JOBS[:1], "the first outcome")
    served.process.stop()

    served, site = run(JOBS[1], OFF)
    assert served.get(f"jobs/{JOBS[1]}/history")
    topics = {labels["topic"] for labels, _ in served.metric("finality_published_entries")}
    assert topics == {"commands", "dead-letters"}
    served.process.stop()
    assert keys_in(site, "outcomes") == JOBS[:1]

    served, site = run(JOBS[2], "[outputs]\ndeltas = false\n")
    until(lambda: keys_in(site, "outcomes") == JOBS, lambda: f"every outcome once: {keys_in(site, 'outcomes')}")
    assert not set(keys_in(site, "deltas")) & set(JOBS[1:])
