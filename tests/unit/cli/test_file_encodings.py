"""Every file that a user writes gives the same result in each Unicode encoding, and other bytes get one clear line."""

import json
from pathlib import Path

import pytest

from finality.core.errors import UsageError
from finality.features.actions.action_file import Secret, read_actions
from finality.features.actions.targets.execution_context import Refused, secret_text
from finality.features.alerts.receivers.factory import key_of
from finality.features.collectors.api import token_of
from finality.features.contracts.crontabs.entries import read_text as read_crontab
from finality.features.contracts.files import read_all
from finality.features.drills.scenario import read_scenario, shipped
from finality.features.folders.read_documents import read_documents
from finality.features.topics.interfaces.document_parser import read_tree
from finality.formats.document_files import read_files
from finality.formats.text_files import MAX_BYTES
from finality.options import CollectorOptions, ReceiverOptions
from finality.settings import load_context
from finality.settings.policy_rules import evaluate_rules
from finality.sources.declared.document import read_source_documents
from finality.sources.reading.payload import json_object
from finality.sources.reading.split_records import read_json, read_lines
from support.command import finality

HEAD = "# Größe 🙂\napiVersion: finality.dev/v1alpha1\nmetadata: {name: nightly}\n"
CONTRACT = HEAD + "kind: StatefulJob\nspec: {selector: {series: größe}, deadline: 1h}\n"
ACTION = HEAD + "kind: Action\nspec: {command: {run: [größe]}}\n"
POLICY = HEAD + "kind: Policy\nspec: {scope: ['namespace:default'], constraints: {max_end_to_end_delay_ms: 42}}\n"
SOURCE = HEAD + "kind: Source\nspec: {id: Größe, phase: {from: status, map: {ok: SUCCEEDED}}}\n"
CONFIGURATION = '# Größe\nnamespace = "nightly"\n[sites.primary]\nkafka = {"bootstrap.servers" = "h:1"}\n'
RULES = '[[rule]]\nname = "Größe"\ncheck = "size(sites) == 1"\n'
SAVED = [
    *((mark, encoding) for mark in ("", "\ufeff") for encoding in ("utf-8", "utf-16-le", "utf-16-be")),
    ("\ufeff", "utf-32-le"),
]
NOT_TEXT = {
    "Latin-1": "# Größe\n".encode("latin-1"),
    "half a character": "a: b\n".encode("utf-16")[:-1],
    "lone surrogate": b"\xff\xfea\x00\x00\xd8a\x00",
    "PNG": b"\x89PNG\r\n\x1a\n\x00\x00\x00\rIHDR",
    "ELF": b"\x7fELF\x02\x01\x01" + bytes(9),
    "zeros": bytes(64),
}
ADVICE = "is not text in UTF-8 or UTF-16; save it as UTF-8, or use another file"


def contracts(path):
    return [(row.contract.document, row.faults) for row in read_all([path])]


def policies(path):
    found = read_documents(read_files([path]))
    if found.errors:
        raise UsageError("\n".join(found.errors))
    return found.policies["default", "nightly"]


def rules(path):
    (path.parent / "finality.toml").write_text(CONFIGURATION, "utf-8")
    return evaluate_rules(load_context(str(path.parent / "finality.toml")), path)


READERS = {
    "contract": (CONTRACT, contracts),
    "action": (ACTION, lambda path: read_actions(path.parent)),
    "scenario": (
        HEAD.partition("\n")[0] + "\n" + min(shipped().values()).read_text("utf-8"),
        lambda path: read_scenario(str(path)),
    ),
    "policy": (POLICY, policies),
    "rules": (RULES, rules),
    "configuration": (CONFIGURATION, lambda path: load_context(str(path))),
    "Source": (SOURCE, read_source_documents),
    "interface": ("asyncapi: 3.0.0\ninfo: {title: Größe}\n", read_tree),
    "secret": ("größe\n", lambda path: secret_text(Secret(file=str(path)))),
    "receiver's key": ("k3y\n", lambda path: key_of("a", ReceiverOptions(kind="pagerduty", key_file=str(path)))),
    "collector's token": (
        "t0ken\n",
        lambda path: token_of("a", CollectorOptions(kind="airflow", token_file=str(path))),
    ),
}


@pytest.fixture
def path(tmp_path) -> Path:
    return tmp_path / "saved.yaml"


@pytest.mark.parametrize("kind", READERS)
def test_encodings_and_line_endings_do_not_change_the_result(path, kind):
    text, read = READERS[kind]
    path.write_bytes(text.encode())
    expected = read(path)
    assert expected
    for mark, encoding in SAVED:
        for ending in ("\n", "\r\n", "\r"):
            path.write_bytes((mark + text.replace("\n", ending)).encode(encoding))
            assert read(path) == expected, (mark, encoding, ending)


@pytest.mark.parametrize("kind", sorted(READERS.keys() - {"contract"}))
def test_bytes_that_are_not_text_get_one_line_with_the_file_and_advice(path, kind):
    for content in NOT_TEXT.values():
        path.write_bytes(content)
        with pytest.raises(Refused if kind == "secret" else UsageError) as error:
            READERS[kind][1](path)
        [line] = str(error.value).splitlines()
        assert f"{path}:1: " in line
        assert line.endswith(ADVICE)


@pytest.mark.parametrize(
    ("command", "text"), [("contracts", CONTRACT), ("actions", ACTION)], ids=["contract", "action"]
)
def test_the_check_commands_accept_utf_16_and_reject_a_picture(path, command, text):
    results = []
    for content in (text.encode(), text.encode("utf-16-be"), NOT_TEXT["PNG"]):
        path.write_bytes(content)
        results.append(finality(command, "check", path.name, folder=path.parent))
    plain, wide, picture = results
    assert plain.code == wide.code == 0
    assert wide.out == plain.out
    assert picture.code == 2
    [line] = [line for line in (picture.out + picture.err).splitlines() if path.name in line]
    assert line.endswith(ADVICE)


@pytest.mark.parametrize(("mark", "encoding"), SAVED)
def test_the_message_has_the_line_of_the_first_invalid_character(path, mark, encoding):
    for invalid in ("\0", "\udc80"):
        path.write_bytes(f"{mark}# \u010a\n\n{invalid}\n".encode(encoding, "surrogatepass"))
        [row] = read_all([path])
        assert [fault.render() for fault in row.faults] == [f"{path}:3: (document): {ADVICE}"]


def test_a_file_over_the_limit_is_rejected(path):
    path.write_bytes(b"#" * (MAX_BYTES + 1))
    with pytest.raises(UsageError, match=r"saved\.yaml is larger than 4 MiB"):
        read_actions(path.parent)


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be"])
def test_a_crontab_in_utf_16_is_rejected_because_cron_cannot_read_it(path, encoding):
    path.write_bytes("0 3 * * * backup\n".encode(encoding))
    with pytest.raises(UsageError, match="is in UTF-16, which cron cannot read"):
        read_crontab(path)


@pytest.mark.parametrize(("mark", "encoding"), SAVED)
def test_records_are_the_same_in_each_encoding(path, mark, encoding):
    path.write_bytes(f'{mark}{{"a":"ö"}}\n{{"a":"🙂"}}\n'.encode(encoding))
    assert [json.loads(reading.value) for reading in read_json(path)] == [{"a": "ö"}, {"a": "🙂"}]
    assert json_object(f'{mark}{{"a":"ö"}}'.encode(encoding)) == {"a": "ö"}


@pytest.mark.parametrize("start", [b"\0", b"\0\0", bytes(600), b"x\0", b"\0\0\0\0\x07", b"\0\0\0\x01\0"])
def test_zero_bytes_at_the_start_do_not_turn_records_into_utf_16(path, start):
    path.write_bytes(start + b'{"a":1}\n{"a":2}\n')
    assert [reading.value for reading in read_lines(path)] == [start + b'{"a":1}', b'{"a":2}']


def test_a_stray_byte_after_a_byte_order_mark_is_kept(path):
    path.write_bytes(b"\xef\xbb\xbfcaf\xe9\nnext\n")
    assert [reading.value for reading in read_lines(path)] == [b"caf\xe9", b"next"]
