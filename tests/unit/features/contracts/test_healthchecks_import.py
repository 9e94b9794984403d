"""`contracts suggest` on lists that a real healthchecks returned, and pings by the imported UUIDs."""

import json
from contextlib import closing
from datetime import datetime, timedelta

import httpx
import pytest
import yaml

from finality.core.contracts.contract import ContractError, compile_contract
from finality.core.contracts.contract_set import ContractSet
from finality.core.contracts.read_yaml import load_contract
from finality.core.errors import UsageError
from finality.features.contracts.admission import faults_alone
from finality.features.contracts.healthchecks import suggest_from_checks
from finality.features.schedules.validation_and_slots import slots
from finality.verify.refold.requirements.contracts import compiled
from finality.verify.refold.strict_json import document_of
from support.api.intake_case import IntakeCase
from support.command import finality
from support.records.folded import folded
from support.tree import ROOT

LIST = ROOT / "tests/data/healthchecks/checks.json"
READ_ONLY = LIST.with_name("checks-read-only.json")
CHECKS = json.loads(LIST.read_text("utf-8"))["checks"]
UUID = CHECKS[0]["uuid"]


@pytest.fixture(scope="module")
def texts():
    return {one.series: one.text for one in suggest_from_checks([LIST], "default").contracts}


def contract_of(text):
    return load_contract(text, "contract")[0]


def nanoseconds(time):
    return int(time.timestamp()) * 10**9


def test_one_command_writes_valid_contracts_and_names_what_is_left(tmp_path):
    done = finality("contracts", "suggest", LIST, "--output", "out", "--tenant", "acme", folder=tmp_path)
    assert done.code == 0, done
    assert len(list((tmp_path / "out").iterdir())) == len(CHECKS) - 1, done
    assert all(words in done.err for words in ("never occurs", ": Never", "integrations", "in 5 contracts")), done
    assert finality("contracts", "check", "out", folder=tmp_path).code == 0
    spec = yaml.safe_load((tmp_path / "out/acme.db-backup.yaml").read_text())["spec"]
    assert spec["expect"] == {"cron": "30 2 * * *", "zone": "Europe/Zurich", "grace": "1h", "reports": "end"}
    assert spec["description"] == 'Nightly DB backup: Dumps "shop".\nSee the wiki.'


def test_each_schedule_has_the_next_slot_that_healthchecks_computed(texts):
    contracts = {one.ping_id: one for one in map(contract_of, texts.values())}
    scheduled = [check for check in CHECKS if check.get("schedule") and check["next_ping"]]
    assert len(scheduled) == 9
    for check in scheduled:
        last, due = (nanoseconds(datetime.fromisoformat(check[name])) for name in ("last_ping", "next_ping"))
        assert next(iter(slots(contracts[check["uuid"]].expect, last))) == due, check["name"]


@pytest.mark.parametrize(
    ("series", "words"),
    [
        ("db-backup", "labels: prod=true, db=true"),
        ("queue", "the grace period covers the next run"),
        ("queue-2", "the slug queue is taken"),
        ("mail-report", "no pings by email"),
        ("body", "may not notice a run that fails"),
        ("body", "accepts only POST"),
        ("body", "never been pinged"),
        ("old-export", "remove expect.pauses"),
    ],
)
def test_a_contract_says_what_was_not_carried_over(texts, series, words):
    assert [name for name, text in texts.items() if words in text] == [series]


@pytest.mark.parametrize(
    ("series", "minutes", "missed"),
    [
        ("db-backup", [20, 1_440 + 59, 2_880], False),
        ("db-backup", [20, 700, 1_440, 2_880], False),  # The second ping comes from a run by hand.
        ("db-backup", [20, 1_440 + 62, 2_880], True),
        ("db-backup", [20, 2_880], True),
        ("heartbeat", [0, 5.9, 8, 13], False),
        ("heartbeat", [0, 6.2, 8, 13], True),
        ("old-export", [0, 30_000], False),
    ],
)
def test_a_contract_is_missed_when_its_check_would_go_down(texts, tmp_path, series, minutes, missed):
    first = datetime.fromisoformat("2026-05-04T02:30+02:00")
    times = [str(nanoseconds(first + timedelta(minutes=minute))) for minute in minutes]
    common = {"name": series, "series": series, "phase": "SUCCEEDED"}
    pings = [common | {"job": f"default/script/default/run/{series}@{at}", "at": at, "end": at} for at in times]
    (tmp_path / "pings.ndjson").write_text("".join(json.dumps(ping) + "\n" for ping in pings))
    (tmp_path / "contract.yaml").write_text(texts[series])
    words = ("contract.yaml", "pings.ndjson", "--fail-on", "VIOLATED,EXPIRED,UNPROVEN")
    done = finality("contracts", "dry-run", *words, folder=tmp_path)
    assert done.code == missed, done


@pytest.mark.parametrize("file", [LIST, READ_ONLY])
def test_only_an_imported_uuid_of_the_tenant_gets_the_name_of_its_check(file):
    contracts = ContractSet.of(contract_of(one.text) for one in suggest_from_checks([file], "acme").contracts)
    other = "0" * 8 + UUID[8:]
    with closing(IntakeCase()) as case:
        case.script_options["contracts"] = lambda: contracts
        own, foreign = (case.access.add("producer", (tenant,)).text for tenant in ("acme", "beta"))
        with httpx.Client(base_url=case.serve(), trust_env=False) as http:
            for path in (f"{own}/{UUID.upper()}/start", f"{own}/db-backup/1", f"{own}/{other}", f"{foreign}/{UUID}"):
                assert http.get(f"/hc/{path}").text == "OK"
    assert [event.series for event in case.events] == ["db-backup", "db-backup", other, UUID]
    assert [job.phase for job in folded(case.events).values()] == ["FAILED", "SUCCEEDED", "SUCCEEDED"]


def test_a_ping_by_uuid_is_to_be_repeated_while_the_contracts_are_unknown():
    def unreadable():
        raise UsageError("the control topic is missing")

    with closing(IntakeCase(True)) as case:
        case.script_options["contracts"] = unreadable
        with httpx.Client(base_url=case.serve(), trust_env=False) as http:
            assert [http.get(f"/api/v1/ping/{name}").status_code for name in (UUID, "backup")] == [503, 200]


def test_a_copied_contract_does_not_take_over_the_pings(texts):
    both = [contract_of(texts["db-backup"].replace("db-backup", name)) for name in ("db-backup", "other")]
    assert not ContractSet.of(both).series_by_ping_id["default", UUID]


def test_a_ping_id_needs_one_series(texts):
    contract = contract_of(texts["db-backup"].replace('series: "db-backup"', 'series: "db-*"'))
    assert [fault.path for fault in faults_alone(contract) if not fault.warning] == ["spec.pingId"]


@pytest.mark.parametrize(
    ("ping_id", "fold", "is_valid"),
    [(UUID, 5, True), ("a" * 40, 5, True), (UUID, 4, False), (UUID.upper(), 5, False), (f"{UUID}\\n", 5, False)],
)
def test_both_implementations_accept_the_same_ping_ids(texts, ping_id, fold, is_valid):
    document = contract_of(texts["heartbeat"]).document.replace(CHECKS[1]["uuid"].encode(), ping_id.encode())
    if is_valid:
        assert compile_contract(document).version == compiled(document_of(document), fold).version
        return
    if fold >= 5:  # Only the verifier knows older versions.
        with pytest.raises(ContractError):
            compile_contract(document)
    with pytest.raises(ValueError, match=r"\w"):
        compiled(document_of(document), fold)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
@pytest.mark.parametrize("document", [{"checks": CHECKS[:1]}, CHECKS[:1], CHECKS[0]])
def test_a_list_may_be_filtered_and_saved_by_other_tools(texts, tmp_path, encoding, document):
    (tmp_path / "list").write_text(json.dumps(document, indent=2), encoding)
    assert finality("contracts", "suggest", "list", "list", folder=tmp_path).out == texts["db-backup"]


@pytest.mark.parametrize(
    ("text", "options", "code", "words"),
    [
        ('{"checks": [{"name": "a"', (), 2, "list is not valid JSON"),
        ('{"checks": []}', ("--zone", "Asia/Tokyo"), 2, "have their own zones"),
        ('{"checks": [{"name": "a", "grace": "soon"}]}', (), 0, "$.grace"),
        ('{"checks": [{"name": "a", "grace": 60}]}', (), 0, "neither a schedule nor a timeout: a"),
        ('{"checks": [{"name": "a", "grace": 60, "schedule": "daily", "tz": "Mars/Base"}]}', (), 0, "expect.zone"),
    ],
)
def test_a_bad_list_or_check_gives_its_cause(tmp_path, text, options, code, words):
    (tmp_path / "list").write_text(text)
    done = finality("contracts", "suggest", "list", *options, folder=tmp_path)
    assert done.code == code, done
    assert done.out == "", done
    assert words in done.err, done
