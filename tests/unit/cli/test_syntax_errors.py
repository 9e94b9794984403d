"""A TOML or YAML file that cannot be used gets one line with the cause and the line number."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml

from finality.core.contracts.read_yaml import fastest_parser, load_contract, load_contracts
from finality.core.errors import UsageError
from finality.settings import load_context
from support.command import finality

SITE = '[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:1"}\n'
CONTRACT = """\
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata:
  name: nightly
  tenant: acme
spec:
  selector:
    source: canonical
  settle: 30s
"""
NO_BREAK = "contains a no-break space (U+00A0); replace it with a normal space"
PARSERS = pytest.mark.parametrize("parser", [yaml.SafeLoader, fastest_parser()], ids=["pure", "fastest"])


def rejection(folder: Path, content: str | bytes) -> str:
    """The error for this configuration, without the file's name."""
    file = folder / "finality.toml"
    file.write_bytes(content.encode() if isinstance(content, str) else content)
    with pytest.raises(UsageError) as caught:
        load_context(str(file))
    return str(caught.value).removeprefix(str(file))


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ('\u00a0signing_key = "k"', f"the line {NO_BREAK}"),
        ('signing_key\u00a0= "k"', f"the line {NO_BREAK}"),
        ('signing_key =\u00a0"k"', f"the line {NO_BREAK}"),
        ('signing_key = "k"\u200b', "the line contains a zero width space (U+200B)"),
        ("signing_key = “k”", "the line contains a typographic quote (“)"),
        ("signing_key = key.pem", "the value is missing or invalid; strings need quotes"),
        ("signing_key: key.pem", "a setting must have the form NAME = VALUE"),
        ('signing_key = "key.pem', "a string is not closed"),
        ("signing_key = 'key.pem", "a string is not closed"),
        ('signing_key = "C:\\keys"', "a string contains a backslash"),
        ('voters = ["r1" "r2"]', "a list is not closed"),
        ("[api", "a table header is not closed"),
        ("kafka = {}", "this setting or table is already defined"),
        ("[sites.primary]", "this setting or table is already defined"),
        ("// a comment", "a line must be a setting"),
        ("```", "the line is a Markdown code fence"),
    ],
)
def test_invalid_toml_is_explained(line: str, cause: str, tmp_path: Path) -> None:
    assert rejection(tmp_path, f"{SITE}{line}\n").startswith(f":3: not valid TOML: {cause}")


def test_a_configuration_in_another_encoding_is_explained(tmp_path: Path) -> None:
    found = rejection(tmp_path, f"{SITE}# Zürich\n".encode("latin-1"))
    assert found == ":3: the file is not text in UTF-8 or UTF-16; save it as UTF-8, or use another file"


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (f'{SITE}\n[sites.dr]\nvoters = ["r1"]\n', ":4: the table [sites.dr.kafka] is missing"),
        ('voters = ["r1"]\n', ":1: 'voters' belongs in a table that is missing; add a line such as [sites.primary]"),
        (
            '[sites.dr]\n"bootstrap.servers" = "a:1"\n',
            ":2: 'bootstrap.servers' belongs in a table that is missing; add a line such as [sites.dr.kafka]",
        ),
        (f'{SITE}redis = "redis://a"\n', ":3: sites.primary.redis must be a table; write [sites.primary.redis]"),
        (f'{SITE}[sources.slurm]\ninstance = ""\n', ":4: sources.slurm.instance is empty; give it a value"),
        (f'{SITE}voters = "r1"\n', ":3: sites.primary.voters has an invalid value: Expected `array`, got `str`"),
        (
            f"{SITE}[fleets.etl]\nmax_worker = 3\n",
            ":4: 'max_worker' is not a known setting of [fleets.etl]; did you mean 'max_workers'?",
        ),
    ],
)
def test_a_missing_table_or_wrong_setting_is_explained(text: str, expected: str, tmp_path: Path) -> None:
    assert rejection(tmp_path, text).startswith(expected)


def test_a_syntax_error_does_not_repeat_a_secret(tmp_path: Path) -> None:
    assert "hunter2" not in rejection(tmp_path, f"{SITE}[sites.primary.redis]\npassword = hunter2\n")


@PARSERS
@pytest.mark.parametrize(
    ("before", "after", "line", "cause"),
    [
        ("  tenant", "\ttenant", 5, "is indented with a tab; YAML allows only spaces for indentation"),
        ("    source", "  \tsource", 8, "is indented with a tab; YAML allows only spaces for indentation"),
        ("  tenant", "\u00a0\u00a0tenant", 5, NO_BREAK),
        ("  tenant", " \u00a0tenant", 5, NO_BREAK),
        ("name: ", "name:\u00a0", 4, NO_BREAK),
        ("source: ", "source:\u00a0", 8, NO_BREAK),
    ],
)
def test_an_invisible_character_in_a_contract_comes_first(
    before: str, after: str, line: int, cause: str, parser: Any
) -> None:
    contract, faults = load_contract(CONTRACT.replace(before, after), "f.yaml", parser)
    assert contract is None
    assert faults[0].render() == f"f.yaml:{line}: (document): {cause}"


@PARSERS
def test_the_line_is_counted_from_the_start_of_a_file_with_several_contracts(parser: Any) -> None:
    text = CONTRACT + "---\n" + CONTRACT.replace("  tenant", "\ttenant")
    (good, _), (bad, faults) = load_contracts(text, "f.yaml", parser)
    assert good is not None
    assert bad is None
    assert [(fault.line, fault.reason) for fault in faults] == [(15, "is indented with a tab")]


@PARSERS
@pytest.mark.parametrize(
    ("before", "line"), [("```yaml\n", 1), ("\ufeff```\n", 1), ("Try this:\n\n```yaml\n", 3), ("", 10)]
)
def test_a_code_fence_around_a_contract_is_named(before: str, line: int, parser: Any) -> None:
    _, faults = load_contract(f"{before}{CONTRACT}```\n", "f.yaml", parser)
    assert faults[0].render().startswith(f"f.yaml:{line}: (document): contains a Markdown code fence; remove")


@pytest.mark.parametrize("line_end", ["\r", "\r\n"])
def test_a_configuration_may_have_any_line_ends(line_end: str, tmp_path: Path) -> None:
    file = tmp_path / "finality.toml"
    file.write_bytes(f'{SITE}[sources.slurm]\nzone = "UTC"\n'.replace("\n", line_end).encode())
    assert load_context(str(file)).sources["slurm"].zone == "UTC"


def test_a_no_break_space_in_a_comment_is_accepted() -> None:
    contract, faults = load_contract(f"# limit:\u00a01\u00a0h\n{CONTRACT}", "f.yaml")
    assert contract is not None, faults


def test_a_tab_in_recorded_yaml_is_explained(tmp_path: Path) -> None:
    (tmp_path / "job.yaml").write_text("apiVersion: batch/v1\nkind: Job\nmetadata:\n  name: a\n\tuid: b\n")
    done = finality("sources", "check", "job.yaml", folder=tmp_path)
    assert done.code == 2
    assert "job.yaml:5: the line is indented with a tab" in done.err
