"""Source documents are validated with line numbers, and survive encoding."""

from __future__ import annotations

import json
import re

import jsonschema_rs
import pytest

from finality.sources.declared.document import (
    SourceError,
    decode_document,
    encode_document,
    load_source_documents,
    read_source_documents,
)
from finality.sources.declared.presets import preset_names, preset_text
from finality.sources.declared.schema import Csv, RecordType, Spec, Take
from support.records.declared_sources import document_text, source_of
from support.source_schema import source_schema
from support.tree import ROOT

GUIDE = (ROOT / "docs" / "sources" / "MAPPING.md").read_text("utf-8")


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("nmae: x", "spec.nmae: is not a known key; did you mean 'name'?"),
        ("name: 5", "spec.name: is a number; write a string or a list or a mapping"),
        ("name: a..b", "is not a valid path"),
        ("name: $kee", "starts with the unknown name '$kee'"),
        ("name: {from: a, value: b}", "use exactly one of"),
        ("name: {join: [a, b], cel: value}", "use exactly one of"),
        ("name: {cel: value}", "unknown name 'value'"),
        ("name: {from: a, unit: s}", "does not apply to this field"),
        ("name: {template: '{a'}", "unmatched brace"),
        ("name: {cel: 'status'}", "write record.status"),
        ("name: {cel: 'record.a +'}", "is not a valid expression"),
        ("where: 'record.a.all(x, x)'", "uses all(), which is not available"),
        ("where: \"record.a.matches('(')\"", "not a valid regular expression"),
        ("phase: {from: s, map: {ok: SUCCEDED}}", "spec.phase.map.ok: 'SUCCEDED' is not a phase; did you mean"),
        ("at: {from: t, format: '%H:%M'}", "lacks the year, month or day"),
        ("at: {from: t, zone: Europe/Bern}", "not in the time zone database"),
        ("zone: Mars", "not in the time zone database"),
        ("start: started_at", "a run's start time is startedAt"),
        ("types: [{}, {}]", "the types after it never apply"),
        ("csv: {encoding: rot13}", "is not a supported encoding"),
        ("id: b", "is a duplicate key"),
    ],
)
def test_a_mistake_is_reported_with_its_line(line: str, said: str) -> None:
    with pytest.raises(SourceError) as error:
        source_of(f"id: a\n{line}")
    assert str(error.value).startswith("s.yaml:6: ")
    assert said in str(error.value)


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (document_text("name: a"), "is missing the key 'id'"),
        (document_text("id: a").replace("pay", "slurm"), "is the name of a built-in source"),
        (document_text("builtin: dbt\nid: a"), "cannot be combined with builtin"),
        (document_text("builtin: dtb"), "did you mean 'dbt'?"),
        ("---\n".join([document_text("id: a")] * 2), "is used by an earlier document"),
        (document_text("id: " + "[" * 5000), "levels deep"),
        (document_text("id: a\nlabels:\n" + "".join(f"  l{n}: {{value: {'x' * 900}}}\n" for n in range(40))), "32768"),
        ("", "contains no Source document"),
    ],
    ids=range(8),
)
def test_a_document_that_cannot_work_is_rejected(text: str, said: str) -> None:
    with pytest.raises(SourceError, match=re.escape(said)):
        load_source_documents(text, "s.yaml")


def test_equal_documents_have_equal_bytes_and_stored_bytes_are_validated() -> None:
    one = encode_document(source_of("id: a\nlabels: {x: x, z: z}").document)
    assert one == encode_document(source_of("labels: {z: z, x: x}\nformat: json\nid: a").document)
    for broken in (one.replace(b'"id":"a"', b'"id":"a..b"'), one[:-1], b"[]", b"null"):
        with pytest.raises(SourceError):
            decode_document(broken)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-32"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_encodings_and_line_ends_give_the_same_document(tmp_path, encoding: str, end: str) -> None:
    text = document_text("id: Größe")
    (tmp_path / "s").write_bytes(text.replace("\n", end).encode(encoding))
    assert read_source_documents(tmp_path / "s")[0].spec.id == "Größe"


def test_a_legacy_encoding_is_rejected_at_its_line(tmp_path) -> None:
    (tmp_path / "s").write_bytes(document_text("id: Größe").encode("cp1252"))
    with pytest.raises(SourceError, match=r":5: .*save it as UTF-8"):
        read_source_documents(tmp_path / "s")


def test_the_published_schema_is_current_and_accepts_every_preset() -> None:
    assert (ROOT / "schemas" / "source.schema.json").read_bytes() == source_schema()
    validator = jsonschema_rs.validator_for(json.loads(source_schema()))
    for name in preset_names():
        (document,) = load_source_documents(preset_text(name), name)
        tree = json.loads(encode_document(document))
        assert decode_document(encode_document(document)) == document
        assert validator.is_valid(tree)
        assert not validator.is_valid({**tree, "spec": {"idd": "a"}})


def test_the_guide_names_every_field_and_its_examples_are_valid() -> None:
    names = {name for level in (Spec, RecordType, Take, Csv) for name in level.__struct_encode_fields__}
    assert [name for name in sorted(names) if not re.search(rf"[` ]{name}[`:]", GUIDE)] == []
    for example in re.findall(r"```yaml\n(.*?)```", GUIDE, re.DOTALL):
        spec = example if re.search("(?m)^id:", example) else f"id: a\n{example}"
        assert load_source_documents(example if "apiVersion" in example else document_text(spec), "guide")
