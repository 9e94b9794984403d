"""A reader knows only its own configuration, so it does not claim that the projector has stopped writing."""

from types import SimpleNamespace
from unittest.mock import MagicMock

from finality.options import OutputOptions
from finality.site import jobs


def test_log_fallback_reason_cites_the_reading_process_configuration(monkeypatch):
    site = SimpleNamespace(context=SimpleNamespace(outputs=OutputOptions(job_table=False)))
    monkeypatch.setattr(jobs, "read_model_of", MagicMock())
    monkeypatch.setattr(jobs, "entries_left", lambda site, partition: [])
    _, _, reason = jobs.history_of(site, "acme/canonical/prod/run/1", [0])
    assert reason == "it was not read, because outputs.job_table is false in the configuration of the reading process"
