"""The error for a setting's old name gives its current one, and no shipped file has an old name."""

import re

import pytest

from finality.core.errors import UsageError
from finality.settings import load_context
from support.tree import ROOT

SITE = '[sites.primary]\nredis.url = "redis://127.0.0.1:1"\nkafka."bootstrap.servers" = "127.0.0.1:1"\n'
SETTINGS = [
    ("fleets.etl", "least", "min_workers", 3),
    ("fleets.etl", "most", "max_workers", 50),
    ("fleets.etl", "comes", "startup_time", "2m"),
    ("fleets.etl", "few", "min_samples", 7),
    ("fleets.etl", "places", "jobs_per_worker", 4),
    ("actions", "at_once", "concurrency", 2),
    ("actions", "a_minute", "rate_per_minute", 11),
    ("actions", "tenant_a_minute", "tenant_rate_per_minute", 12),
    ("actions", "target_a_minute", "target_rate_per_minute", 13),
]


def load(folder, text):
    file = folder / "finality.toml"
    file.write_text(SITE + text)
    return load_context(str(file))


@pytest.mark.parametrize(("table", "old", "current", "value"), SETTINGS)
def test_the_error_for_an_old_name_gives_the_one_that_works(tmp_path, table, old, current, value):
    expected = f"finality.toml:5: '{old}' is no longer a setting of [{table}]; rename it to '{current}'"
    with pytest.raises(UsageError, match=re.escape(expected)):
        load(tmp_path, f"[{table}]\n{old} = {value!r}")
    context = load(tmp_path, f"[{table}]\n{current} = {value!r}")
    assert getattr(context.actions if table == "actions" else context.fleets["etl"], current) == value


def test_an_old_name_in_another_table_is_only_unknown(tmp_path):
    with pytest.raises(UsageError, match="'most' is not a known setting of"):
        load(tmp_path, "[actions]\nmost = 1")


def test_an_empty_range_of_workers_is_rejected(tmp_path):
    with pytest.raises(UsageError, match=re.escape("min_workers (11) is greater than max_workers (10); lower")):
        load(tmp_path, "[fleets.etl]\nmin_workers = 11")


def test_no_shipped_file_sets_an_old_name():
    old_name = re.compile(rf"\b({'|'.join(row[1] for row in SETTINGS)})\s*[=:]\s*[\"'\d]")
    files = [ROOT / "compose.yaml", *(file for file in (ROOT / "deploy").rglob("*") if file.is_file())]
    assert [file for file in files if old_name.search(file.read_text(errors="replace"))] == []
