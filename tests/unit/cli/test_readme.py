"""What the README and the demo page show is what happens.

The blocks that need servers run in `tests/manual/test_readme_steps.py`, `tests/manual/test_quickstart.py` and
`tests/drills/test_readme_containers.py`.
"""

from __future__ import annotations

import os
import re
import subprocess
from contextlib import closing
from pathlib import Path

import msgspec
import pytest

from finality.core.hashing import encode
from finality.features.contracts.stored_runs import Effort, period_of
from finality.features.contracts.suggest import Given, propose_contract
from support.api.intake_case import IntakeCase
from support.command import finality
from support.readme import CONTRACT, CRONTAB, DEMO_PAGE, README, Block, block_with, blocks, checkout, cron_command
from support.records.mapped_files import SHIPPED
from support.terminal import golden_and_actual
from support.tree import ROOT

FIRST_SCREEN = README[: README.index("\n## ")]
OFFLINE = [block for block in blocks() if all(re.search(r"finality (sources|contracts)", one) for one in block.lines)]


def test_every_block_is_run_by_a_test() -> None:
    others = [block_with(words) for words in ("make demo", "stack up", "series monitor", "kcat")]
    assert len(OFFLINE) == 2
    assert sorted(blocks()) == sorted(OFFLINE + others)


@pytest.mark.parametrize("block", OFFLINE, ids=lambda block: block.lines[0].split("/")[-1])
def test_commands_without_a_broker_print_what_is_shown(block: Block, tmp_path: Path) -> None:
    clean = {name: value for name, value in os.environ.items() if not name.startswith("FINALITY_")}
    done = subprocess.run(
        ["bash", "-e", "-c", "\n".join(block.lines)],
        cwd=checkout(tmp_path),
        env=clean,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=300,
        check=False,
    )
    assert done.returncode == 0
    assert done.stdout == block.shown


def test_the_contract_of_the_readme_selects_and_judges_its_job(tmp_path: Path) -> None:
    (checkout(tmp_path) / "backup.yaml").write_text(CONTRACT)
    (tmp_path / "empty").mkdir()
    with closing(IntakeCase(is_local=True)) as intake:
        url = intake.serve()
        for saved in ("docs", "empty"):  # Both jobs exit with 0.
            subprocess.run(["sh", "-c", cron_command(tmp_path, url, saved)], timeout=300, check=True)
    (tmp_path / "events.ndjson").write_bytes(b"\n".join(map(encode, intake.events)))
    shown = finality("contracts", "dry-run", "backup.yaml", "events.ndjson", folder=tmp_path)
    assert dict(re.findall(r"^([A-Z]+) +(\d+)$", shown.out, re.M)) == {"SATISFIED": "1", "VIOLATED": "1"}
    assert re.search(r"^VIOLATED .* metrics.bytes > 10000, got \d+$", shown.out, re.M), shown.out
    assert "2 of 2 jobs selected by backup" in shown.err


def test_the_contract_of_the_readme_is_the_one_that_its_command_applies() -> None:
    cron = " ".join(CRONTAB.split()[:5])
    assert f"monitor backup --cron '{cron}' --metric 'bytes > 10000'" in block_with("series monitor").lines[-1]
    given = Given(cron=cron, metrics={"bytes": "> 10000"})
    proposal = propose_contract("default", "backup", given, [], [], period_of("30d", True), Effort(1, 600))
    assert msgspec.yaml.decode(proposal.suggestion.text) == msgspec.yaml.decode(CONTRACT)


def test_make_has_the_targets_that_people_rely_on() -> None:
    makefile = (ROOT / "Makefile").read_text("utf-8")
    wanted = [line.partition("#")[0].split()[1] for line in block_with("make demo").lines if line[:4] == "make"]
    assert wanted == ["demo", "test"]
    for target in (*wanted, "setup", "install", "lint", "bench", "release-check", "dist", "screenshots"):
        assert re.search(rf"^{target}:", makefile, re.M), target


def test_documented_demo_output_matches_the_golden_file() -> None:
    """The very screen that the test of the demo records, with that run's figures."""
    (shown,) = re.findall(r"^## What the demo shows\n.*?^```text\n(.*?)^```$", DEMO_PAGE, re.M | re.S)
    golden, seen = golden_and_actual("demo", shown)
    assert seen in golden


def test_the_contract_that_is_shown_is_the_one_that_is_used() -> None:
    (shown,) = re.findall(r"^```yaml\n(.*?)^```$", DEMO_PAGE, re.M | re.S)
    assert (SHIPPED / "contracts" / "models.yaml").read_text("utf-8").partition("\n")[2] == shown


def test_the_first_screen_needs_no_glossary() -> None:
    """It uses a term of the glossary only if it defines the term, in bold."""
    first = FIRST_SCREEN.lower()
    glossary = re.findall(r"^\| ([a-z][a-z ]*?) \|", (ROOT / "docs/reference/GLOSSARY.md").read_text("utf-8"), re.M)[1:]
    later = set(glossary) - {"event", "run", "site", *re.findall(r"\*\*(?:[\w-]+ )?(\w+)\*\*", first)}
    assert sorted(word for word in later if re.search(rf"\b{word}s?\b", first)) == []


def test_the_first_screen_shows_the_design_the_alternatives_and_how_to_start() -> None:
    assert len(FIRST_SCREEN.splitlines()) <= 24
    for part in ("```mermaid", "(#compared-with-other-tools)", "\nmake demo ", "\nmake test "):
        assert part in FIRST_SCREEN


def test_the_readme_has_about_two_screens() -> None:
    assert len(README.splitlines()) <= 100
