"""What people write in `expect` and in durations, what is stored for it, and which fold version accepts it."""

from __future__ import annotations

import json
from random import Random

import jsonschema_rs
import pytest

from finality.core.contracts.contract import ContractError, compile_contract, contract_of_tree
from finality.core.contracts.json_schema import contract_schemas
from finality.features.contracts.admission import faults_alone
from finality.verify.refold.requirements.contracts import compiled
from finality.verify.refold.strict_json import document_of
from support.contract_documents import tree

SCHEMA = jsonschema_rs.validator_for(contract_schemas()["contract.schema.json"].decode())
DAILY = {"cron": "0 5 * * *"}
NEWER = [
    {"cron": "0 5 * * *\n0 17 * * 5"},
    {"cron": "0 0 5 ? * 2", "dialect": "quartz"},
    {"cron": "H H(0-2) * * *", "dialect": "jenkins", "jenkinsJob": "a/b"},
    {"onCalendar": "Mon..Fri 05:00"},
    {"every": "1h30m", "startAt": "2026-05-01T06:00"},
    {"successEvery": "6h"},
    DAILY | {"holidays": ["IT", "DE-BY", "2026-05-04", "12-24"]},
    DAILY | {"pauses": [{"from": "2026-08-01", "until": "2026-08-15 06:00"}, {"from": "2027-01-01"}]},
    DAILY | {"finishBy": "06:00"},
]


def contract(spec):
    made, faults = contract_of_tree(tree(spec))
    assert made is not None, faults
    return made


def problems(expect, **spec):
    made, faults = contract_of_tree(tree({"selector": {"job": "a"}, "expect": expect, **spec}))
    return [fault.render() for fault in (faults_alone(made) if made else faults)]


@pytest.mark.parametrize(
    ("written", "stored"),
    [
        ({"cron": "@daily"}, {"cron": "0 0 * * *"}),
        ({"cron": "0 6 * * ?"}, {"cron": "0 6 * * *"}),
        ({"cron": " 0  6\t*  *  1-5 \n"}, {"cron": "0 6 * * 1-5"}),
        ({"cron": "CRON_TZ=Europe/Berlin @hourly"}, {"cron": "0 * * * *", "zone": "Europe/Berlin"}),
        ({"cron": "# nightly\nTZ=Asia/Tokyo\n0 5 * * *", "zone": "Asia/Tokyo"}, DAILY | {"zone": "Asia/Tokyo"}),
    ],
)
def test_other_spellings_of_five_fields_have_the_same_version_and_work_on_fold_version_2(written, stored):
    made = contract({"expect": written})
    assert made.version == contract({"expect": stored}).version == compiled(document_of(made.document), 2).version
    assert json.loads(made.document)["spec"]["expect"] == {"zone": "UTC", "grace": "5m"} | stored
    assert SCHEMA.is_valid(tree({"expect": written}))


@pytest.mark.parametrize(
    ("written", "stored"),
    [
        ({"cron": ["@daily", "0 17 * * 5"]}, {"cron": "0 0 * * *\n0 17 * * 5"}),
        ({"cron": "@every 1.5h", "dialect": "kubernetes"}, {"every": "1h30m"}),
        ({"cron": "rate(5 minutes)"}, {"every": "5m"}),
        ({"onCalendar": "OnCalendar=daily Europe/Rome"}, {"onCalendar": "daily", "zone": "Europe/Rome"}),
    ],
)
def test_other_spellings_of_the_newer_forms(written, stored):
    assert contract({"expect": written}).document == contract({"expect": stored}).document


@pytest.mark.parametrize("expect", NEWER, ids=str)
def test_newer_forms_are_valid_and_need_fold_version_3(expect):
    made = contract({"expect": expect})
    assert problems(expect) == []
    assert SCHEMA.is_valid(json.loads(made.document))
    with pytest.raises(ValueError, match="version 3"):
        compiled(document_of(made.document), 2)


def version_by(read, error):
    try:
        found = read()
    except error:
        return None
    return found.version, found.expected


def test_both_folds_accept_the_same_schedules():
    dice = Random(1)
    accepted = 0
    odd = [
        None,
        "",
        "é",
        "@daily",
        "24:00",
        "1.5h",
        "PT1H",
        "0s",
        5,
        [],
        ["it"],
        [{}],
        [{"until": "2026-01-01"}],
        "x" * 2001,
    ]
    pairs = [pair for expect in [DAILY, *NEWER] for pair in expect.items()]
    for _ in range(600):
        expect = dict(dice.choice([DAILY, *NEWER]))
        for key, value in dice.sample(pairs, dice.randrange(3)):
            expect[key] = dice.choice([value, value, dice.choice(odd)])
        data = json.dumps(tree({"expect": expect} | dice.choice([{}, {}, {"deadline": "1h"}]))).encode()
        first = version_by(lambda: compile_contract(data), ContractError)  # noqa: B023
        assert first == version_by(lambda: compiled(document_of(data)), ValueError), data  # noqa: B023
        accepted += first is not None
    assert 120 < accepted < 480


@pytest.mark.parametrize(
    ("expect", "words"),
    [
        ({"cron": "0 5 * * * 0"}, "quartz or spring (seconds first), aws (year last), croniter or airflow"),
        ({"cron": "cron(0 5 * * ? *)"}, "aws (year last)"),
        ({"cron": "H 5 * * *"}, "set dialect: jenkins"),
        ({"cron": "@daily", "dialect": "jenkins"}, "add jenkinsJob"),
        ({"cron": "@reboot"}, "not a schedule with fixed times"),
        ({"cron": "*/5 * * * * ?", "dialect": "quartz"}, "several runs in one minute"),
        ({"cron": "0 5 1 * 2 *", "dialect": "aws"}, "write ? for one of them"),
        ({"cron": "0 5 * * 7", "dialect": "kubernetes"}, "allows 0 to 6"),
        ({"cron": "0 5 30 2 *", "dialect": "kubernetes"}, "never occurs"),
        ({"cron": "TZ=Asia/Tokyo 0 5 * * *", "zone": "UTC"}, "two time zones"),
        ({"cron": ["0 5 * * *"] * 33}, "use at most 32"),
        ({"onCalendar": "Fri..Mon"}, "use names from Mon to Sun"),
        ({"onCalendar": "tomorrow at 5"}, "not a calendar event"),
        ({"onCalendar": "daily", "dialect": "aws"}, "applies only to cron"),
        ({"every": "30s"}, "use at least 1m"),
        ({"every": "1h", "finishBy": "06:00"}, "needs fixed start times"),
        ({"grace": "1h"}, "exactly one of"),
        (DAILY | {"every": "1h"}, "exactly one of"),
        (DAILY | {"holidays": ["XX"]}, "not a known country"),
        (DAILY | {"holidays": ["MON"]}, "not a known country"),
        (DAILY | {"holidays": ["02-30"]}, "not a valid date"),
        (DAILY | {"pauses": [{"from": "2026-05-02", "until": "2026-05-01"}]}, "ends before it starts"),
        (DAILY | {"finishBy": "6am"}, 'such as "06:00"'),
        ({"cron": "0 0 */2 * 3"}, "warning: has a day of month and a day of week, and a run is expected when both"),
        ({"cron": "0 0 1 * 3"}, "warning: has a day of month and a day of week, and a run is expected when either"),
    ],
)
def test_a_doubtful_schedule_gets_one_line_with_advice(expect, words):
    (line,) = problems(expect)
    assert words in line


def test_a_named_dialect_ends_the_warning():
    assert problems({"cron": "0 0 */2 * 3", "dialect": "vixie"}) == []


@pytest.mark.parametrize(
    ("written", "stored"),
    [("1.5h", "1h30m"), ("0.25s", "250ms"), ("1d0.5h", "1d30m"), ("PT90M", "1h30m"), ("P1W2DT0,5S", "9d500ms")],
)
def test_iso_and_fractional_durations_are_stored_as_whole_units(written, stored):
    def spec(text):
        return {"deadline": text, "settle": text, "limits": {"runTime": text}, "expect": DAILY | {"grace": text}}

    assert contract(spec(written)).document == contract(spec(stored)).document
    assert SCHEMA.is_valid(tree(spec(written)))
    with pytest.raises(ContractError):
        compile_contract(json.dumps(tree(spec(written))).encode())


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("P1M", "years or months"),
        ("PT", "not a valid"),
        ("0.5ns", "whole number"),
        ("P9999W", "ten years"),
        ("PT0S", "zero"),
    ],
)
def test_a_duration_without_a_fixed_length_is_rejected(text, words):
    (line,) = problems(DAILY, deadline=text)
    assert words in line
