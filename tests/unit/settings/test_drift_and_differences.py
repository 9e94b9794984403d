"""Which changes can be reloaded, which count as drift, and that neither reveals a secret."""

import msgspec
import pytest

from finality.components.reloading.audit_trail import difference
from finality.settings import load_context
from finality.settings.fingerprints import fingerprint_of, sections_of
from finality.settings.flattened import changed, flatten, name_of, with_contents
from finality.settings.reloadable import readers_of, reloadable_part
from finality.site.changes.process_reports import ProcessReport, current_reports, settings_status

BASE = """
log_level = "info"
max_source_lag_s = 30
[sites.primary]
kafka = {"bootstrap.servers" = "kafka:1", sasl.username = "one", sasl.password = "kafka-secret"}
redis = {url = "redis://one:redis-secret@redis:1"}
voters = ["r1", "r2", "r3"]
signing_key = "r1.pem"
[api.webhooks]
github = ["hook-secret-0123456789"]
[alerts]
proxy = "http://me:proxy-secret@proxy:1"
[alerts.receivers.chat]
kind = "slack"
url = "https://chat.example.com/url-secret"
tenants = ["acme"]
[fleets.etl]
max_workers = 5
[plugins.own]
kind = "target"
settings = {anything = "plugin-secret"}
"""
MINUTE = 60_000


@pytest.fixture
def load(tmp_path):
    def context(old="", new=""):
        assert old in BASE
        (tmp_path / "f.toml").write_text(BASE.replace(old, new) if old else BASE)
        return load_context(str(tmp_path / "f.toml"))

    return context


@pytest.mark.parametrize(
    ("old", "new", "readers", "restart", "drift"),
    [
        ('"info"', '"debug"', "", "", ""),
        ("lag_s = 30", "lag_s = 31", "", "max_source_lag_s", "max_source_lag_s"),
        ("kafka-secret", "other", "*", "", ""),
        ("one:redis-secret", "two:other", "*", "", ""),
        ("redis-secret@redis:1", "other@redis:2", "", "sites.primary.redis.url", ""),
        ('1", sasl.username = "one"', '2", sasl.username = "two"', "", "bootstrap.servers sasl.username", ""),
        ("r1.pem", "r2.pem", "", "sites.primary.signing_key", ""),
        ('"r3"', '"r4"', "", "sites.primary.voters", "sites"),
        ("hook-secret", "hook-other", "api validator", "", ""),
        ("url-secret", "other", "validator", "", ""),
        ("chat.example", "talk.example", "validator", "", "alerts"),
        ("acme", "globex", "validator", "", "alerts"),
        ("max_workers = 5", "max_workers = 6", "api fleet scaler", "", "fleets.etl"),
        ("plugin-secret", "other", "executor", "", ""),
        ('"target"', '"target"\nenabled = false', "executor", "", "plugins.target"),
        ("[fleets.etl]", "[tenants.acme]\nevents_per_second = 5\n[fleets.etl]", "", "events_per_second", "tenants"),
    ],
)
def test_each_change_has_its_components_and_counts_as_drift_or_not(load, old, new, readers, restart, drift):
    before = load()
    wanted = load(old, new)
    after = reloadable_part(before, wanted)
    assert sorted(readers_of(changed(flatten(before), flatten(after)), before, after)) == readers.split()
    left = [name_of(key) for key in changed(flatten(after), flatten(wanted))]
    assert len(left) == len(restart.split())
    assert all(map(str.endswith, left, restart.split(), strict=False))
    everything = ("ingest", "reconciler", "api", "validator", "executor", "scaler")
    one, two = (sections_of(flatten(context), everything) for context in (before, wanted))
    assert [name for name in one if one[name] != two[name]] == drift.split()
    assert (fingerprint_of(flatten(before)) != fingerprint_of(flatten(wanted))) == bool(drift)


def test_a_voter_may_have_a_file_without_the_tables_of_other_services(load):
    full = load()
    small = load(BASE[BASE.index("[api.webhooks]") :], "")
    assert sections_of(flatten(full), ["reconciler"]) == sections_of(flatten(small), ["standby"])
    assert sections_of(flatten(full), ["validator"]) != sections_of(flatten(small), ["validator"])


def test_action_files_count_by_their_contents(load, tmp_path):
    (tmp_path / "actions").mkdir()
    found = set()
    for text in ("one", "two", "one"):
        (tmp_path / "actions" / "a.yaml").write_text(text)
        found.add(sections_of(with_contents(load(), {}), ["executor"])["actions"])
    assert len(found) == 2


def test_a_difference_names_every_changed_secret_and_shows_none(load):
    before, after = difference(flatten(load()), flatten(load("-secret", "-renewed")))
    assert len(before) == len(after) == 6
    assert all(before[name] != after[name] for name in before)
    assert not any(word in str([*before.values(), *after.values()]) for word in ("secret", "renewed"))
    assert after["alerts.receivers.chat.url"] == "https://chat.example.com/*** (changed)"


def report(name, fingerprint, since=0, at=0, **more):
    return ProcessReport(name, "primary", at, since, fingerprint, {"alerts": fingerprint}, **more)


def test_drift_is_shown_at_once_and_is_a_problem_after_five_minutes():
    reports = [report("a", "old"), report("b", "new", 60 * MINUTE), report("c", "new", 64 * MINUTE)]
    fields, problems = settings_status(reports, 65 * MINUTE)
    assert fields["drift"] == [{"section": "alerts", "fingerprints": {"old": ["a"], "new": ["b", "c"]}}]
    assert problems == []
    assert settings_status(reports, 66 * MINUTE)[1] == [
        "the settings of alerts differ between a and b (+1); give them the same file"
    ]


def test_stopped_and_silent_processes_and_foreign_records_are_ignored():
    rows = [report("silent", "x"), report("gone", "x", at=MINUTE), report("gone", "x", at=MINUTE, has_stopped=True)]
    values = [None, b"[]", *map(msgspec.json.encode, [*rows, report("here", "x", at=MINUTE, plugins={"p": "why"})])]
    found = current_reports(values, MINUTE)
    assert [row.process for row in found] == ["here"]
    assert settings_status(found, MINUTE)[1] == ["plugin p fails in here: why"]
