"""A command that reads files applies the configured redaction, or stops before it prints a run."""

import json

import pytest

from finality.core.errors import UsageError
from finality.settings import CURRENT
from finality.sources.base import SourceSettings
from finality.sources.registry import source_by_name
from support.command import finality

REDACT = '[redact]\nmask_messages = ["card [0-9]+"]\n'
SITE = '[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:1"}\n'
CONTRACT = "apiVersion: finality.dev/v1alpha1\nkind: StatefulJob\nmetadata: {name: c}\nspec: {selector: {series: pay}}"
CHECK = ("sources", "check", "events")


@pytest.fixture
def folder(tmp_path):
    event = {"job": "default/app/prod/run/1", "series": "pay", "phase": "FAILED", "at": "2026-05-04T02:00:00Z"}
    (tmp_path / "events").write_text(json.dumps(event | {"message": "declined card 4711"}))
    (tmp_path / "c.yaml").write_text(CONTRACT)
    return tmp_path


@pytest.mark.parametrize(
    "command", [CHECK, ("contracts", "dry-run", "c.yaml", "events"), ("contracts", "suggest", "events")]
)
@pytest.mark.parametrize(
    ("text", "cause"),
    [
        (f"{REDACT}[api\n", "f.toml:3: not valid TOML"),
        (f"{REDACT}drop_message = true\n", "did you mean 'drop_messages'"),
        (f"{SITE}{REDACT}drop_message = true\n", "did you mean 'drop_messages'"),
        (None, "no configuration at f.toml"),
    ],
)
def test_a_broken_configuration_stops_the_command(folder, command, text, cause):
    if text:
        (folder / "f.toml").write_text(text)
    done = finality("--config", "f.toml", *command, folder=folder)
    assert done.code == 2
    assert done.out == ""
    assert cause in done.err


def test_a_broken_default_configuration_stops_it_too(folder):
    (folder / CURRENT).parent.mkdir(parents=True)
    (folder / CURRENT).write_text(f"{SITE}{REDACT}[api\n")
    done = finality(*CHECK, folder=folder)
    assert done.code == 2
    assert done.out == ""


@pytest.mark.parametrize("sites", ["", "[sites.primary]\n", SITE])
def test_redaction_applies_although_no_site_is_running(folder, sites):
    (folder / "f.toml").write_text(sites + REDACT)
    assert "declined ***" in finality("--config", "f.toml", *CHECK, folder=folder).out


@pytest.mark.parametrize("source", ["slurm", "kubernetes", "jenkins", "google-borg", "openlineage"])
@pytest.mark.parametrize("instance", ["", "x" * 2_000], ids=["empty", "long"])
def test_an_unusable_instance_is_not_blamed_on_the_records(source, instance):
    with pytest.raises(UsageError, match="instance"):
        source_by_name(source, SourceSettings(instance=instance))
