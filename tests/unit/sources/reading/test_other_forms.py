"""A known system in a form that is not read is named, with the command that gives the one that is."""

import time

import pytest

from finality.core.errors import UsageError
from finality.sources.files import FileRecords
from finality.sources.reading.unsupported_formats import OtherForm, remedy
from finality.sources.registry import SOURCES

FORMS = [
    ("<!DOCTYPE html><html>", "web page"),
    (
        '{"metadata":{"dbt_schema_version":"https://schemas.getdbt.com/dbt/manifest/v12.json"},"nodes":{}}',
        "run_results.json",
    ),
    ("21:13:31  Running with dbt=1.8.0\n", "--log-format json"),
    ("STATUS  TITLE  WORKFLOW  BRANCH\n", "gh api"),
    ("NAMESPACE   NAME   READY   STATUS\nd x 1/1 Running\n", "kubectl get … -o json"),
    ("Name:         nightly\nNamespace:    default\n", "kubectl get … -o json"),
    ("             JOBID PARTITION     NAME     USER ST\n", "sacct --parsable2"),
    ("5101;train;COMPLETED;2026\n", "another delimiter"),
    ('[\n{"execution":\n{"workflowId":"a"}}]', "temporal workflow show"),
    ("<testsuites>\n<a/>", "XML"),
    ('{"message":"Bad credentials"}', "with authentication"),
    ('{"topic":"t","partition":0,"key":null,"payload":"{}"}', "jq -r .payload"),
    ('{"log":"{}","stream":"stdout"}', "jq -r .log"),
    ('"{\\"job\\":1}"', "jq -r ."),
    ('CreateTime:17960\t{"job":"a/b/c/d/e"}', "grep -o"),
    ('{"events":[{"job":"a/b/c/d/e"}]}', "jq -c"),
]


@pytest.mark.parametrize(("text", "said"), FORMS)
def test_unsupported_format_is_identified_in_the_error(tmp_path, text, said):
    path = tmp_path / "saved"
    path.write_text(text, "utf-8")
    with pytest.raises(UsageError) as error:
        list(FileRecords([path]))
    assert said in str(error.value)
    assert len(str(error.value)) <= 300


def test_source_specific_format_hints_take_precedence():
    own = OtherForm(r".*\bBadge\b", "a badge", "cirunner export")
    assert remedy(b"<html>Badge</html>", [own]) == "it looks like a badge; get supported input from: cirunner export"
    assert remedy(b"badge", ()) == ""


@pytest.mark.parametrize("begin", ["", "{", "12:00:00 ", "completed\t"])
def test_format_detection_takes_linear_time(begin):
    forms = [form for source in SOURCES for form in getattr(source, "other_forms", ())]
    began = time.process_time()
    for part in ("1", "\n", "\t", '{"runs":', '{"jobs":', '"slurm":{', '{"_source":', '{"topic":', "\t12345", "a"):
        remedy((begin + part * 65_536).encode(), forms)
    assert time.process_time() - began < 10  # quadratic time is far more, on any machine
