"""Secrets are masked wherever text enters Finality, before that text is cut or reordered. All values are invented."""

import json
import random
from collections import Counter

import pytest

from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.records import Record
from finality.core.scrubber import Scrubber
from finality.options import RedactOptions
from finality.sources.event_rules import EventRules, RuleSettings, with_rules
from finality.sources.registry import source_by_name
from finality.workers.ingest.map_batch import BatchMapper, Session

BEGIN, END = (f"-----{word} RSA PRIVATE KEY-----" for word in ("BEGIN", "END"))
FORMS = [
    ("postgres://app:%s@db/x", "p@ss:wörd"),
    ("redis://:%s@cache", "hunter2"),
    ("PGPASSWORD=%s psql", "hunter2"),
    ("password='%s' host=db", "two words"),
    ("Uid=a;Pwd=%s;", "hunter2"),
    ('{"client_secret": "%s"}', r"a\"b"),
    (r"{\"api_key\": \"%s\"}", "hunter2"),
    ("https://h/f?sv=1&sig=%s&x=1", "abc%2F"),
    ("+ false -uroot -p%s shop", "Tr4ced-9fK2xQ71"),
    ("+ mysqldump -h db '-p%s' shop", "plain"),
    ("['mysql', '-p%s']", "plain"),
    ("sshpass -p %s ssh db", "plain"),
    ("+ false -u admin:%s https://db.example.com/dump", "Cur1-7hM4vS53zz"),
    ("curl -fsS --user 'admin:%s' -o dump db/dump", "plain"),
    ("Command '['false', '--password', '%s']' returned", "two words"),
    ("load --db-password %s --fast", "hunter2"),
    ("load --api-key %s", "abcDefgh"),
    ("invalid settings near password: %s", "Yam1-6jN5uT44yy"),
    ('api_key = "%s"', "plain"),
    ("CI_JOB_TOKEN=%s", "abc"),
    ("aws_secret_access_key=%s", "wJal/K7+x"),
    ("login with token=%s failed", "abcd1234efgh5678"),
    ("TOKEN='%s' ./load", "9f8e7d6c5b4a39281706f5e4d3c2b1a0"),
    ("sent Bearer %s.", "abcdefgh12345678="),
    ("Authorization: Basic %s", "YWxhZGRpbjpvcGVu"),
    ("key %s failed", "AKIA" + "A2" * 8),
    ("key %s", "AIza" + "x" * 35),
    ("%s", "ghp_" + "a" * 36),
    ("%s", "eyJhbGciOiJI.eyJzdWIiOiIx.c2ln"),
    ("finality_0123456789ab_%s", "f" * 64),
    ("bad key %s here", f"{BEGIN}\nMIIE\n{END}"),
    ("bad key %s", f"{BEGIN}\nMIIE"),
    ("%s\nfailed", f"MIIE\n{END}"),
]


def ingested(*events, settings=None):
    """The accelerator maps these records if it is installed."""
    source = with_rules(source_by_name("canonical"), settings or RuleSettings())
    place = SourcePartition("raw", "id", 0)
    values = [json.dumps({"job": "a/b/c/d/e", **fields}, ensure_ascii=False).encode() for fields in events]
    batch = [RawRecord(place, Record(0, offset, None, value, ())) for offset, value in enumerate(values)]
    (out,) = BatchMapper(1, lambda *_: source, {}, 10**6, Counter()).map(batch, {place: Session(0)})
    return list(map(json.loads, out.value.splitlines()))


@pytest.mark.parametrize(("around", "secret"), FORMS)
def test_a_common_form_is_masked_by_default(around, secret):
    events = ingested({"message": "a"}, {"message": around % secret}, {"message": "b"})
    assert [event["message"] for event in events] == ["a", around % "***", "b"]


@pytest.mark.parametrize(
    "text",
    [
        'password authentication failed for user "app"',
        "Invalid password: too short; unexpected token: }",
        "Access denied for user 'app'@'db' (using password: YES); password: required; password: /run/secrets/db1",
        "option --password requires an argument; usage: load --password PASSWORD --token <TOKEN1>",
        "mkdir -p /srv; gcc -pthread; sort -u list -parallel; ssh -p2222 db; mysql -uroot -p shop -P3306",
        "docker run -u 1000:1000 --name mysql -p3306:3306 image; docker run -u app:app image; date -u +%H:%M",
        "unexpected token=END_OF_STATEMENT_LIST at token=42",
        "Bearer authentication is required. Authorization: Bearer required",
        "https://host:8080?mail=a@b and ssh://git@host:22/x and docker://registry:5000/app@sha256:ab",
        'secret "db" not found, partition_key=7, PWD=/srv, max_tokens=5, if password == x',
    ],
)
def test_ordinary_errors_stay(text):
    assert Scrubber()(text) == text


def test_labels_urls_and_words_are_masked_but_identities_are_not():
    text = "https://u:hunter2@h/"
    masked = "https://u:***@h/"
    fields = dict.fromkeys(("name", "series", "url", "word"), text) | {"labels": {"db": text, "finality.x": text}}
    expected = fields | {"url": masked, "word": masked, "labels": {"db": masked, "finality.x": text}}
    assert ingested(fields)[0].items() >= expected.items()
    assert ingested(fields, settings=RuleSettings(RedactOptions(automatic=False)))[0].items() >= fields.items()


@pytest.mark.parametrize(
    "secret", ["s3cr3t(value)", "s3cr3t%28value%29", "x://u:s3cr3t-and-more@h", "<s3cr3t and more>"]
)
@pytest.mark.parametrize("before", [0, 1_010])
def test_a_secret_is_masked_also_where_the_source_cuts_it(secret, before):
    patterns = ("<.*>",) * secret.startswith("<")
    settings = RuleSettings(RedactOptions(mask_messages=patterns), secrets=("s3cr3t(value)",))
    (event,) = ingested({"message": f"{'.' * before} {secret} {'.' * 50}"}, settings=settings)
    assert "s3c" not in event["message"]
    assert "***" in event["message"]


def test_batch_secret_scan_matches_per_record_scan():
    rules = EventRules("canonical", RuleSettings())
    harmless = [b"", b"x", b"two\nlines", "wörd".encode(), b"\xff\xc3", b"pass", b"word"]
    suspects = [b"\\", b"a\\", b"\xff\npassw", *((form % secret).encode() for form, secret in FORMS)]
    generator = random.Random(1)
    for _ in range(300):
        records = generator.choices(harmless * 4 + suspects, k=generator.randrange(12))
        assert rules.suspect_records(records) == {at for at, one in enumerate(records) if rules.may_have_secrets(one)}
