"""What goes wrong is one line that says what, where and what to do; the exit code tells a script the kind."""

from __future__ import annotations

import gzip
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from support.command import CommandResult, finality
from support.records.mapped_files import DATA

CONTEXT = """
[sites.primary]
kafka = {"bootstrap.servers" = "127.0.0.1:1"}
redis = {url = "redis://127.0.0.1:1/0"}
"""
HALF = gzip.compress((DATA / "kubernetes" / "objects.ndjson").read_bytes())[:2_000]
CONTRACT = """
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: short}
spec: {targetState: {phase: SUCCEEDED}}
"""


def one_line(done: CommandResult) -> str:
    """The only line on standard error; standard output is empty."""
    assert done.out == ""
    assert done.err.endswith("\n")
    assert done.err.count("\n") == 1, done.err
    assert done.err.startswith("finality: ")
    return done.err


@pytest.mark.parametrize(
    ("words", "says"),
    [
        (("jobs", "lst"), "Did you mean 'list'?"),
        (("verfy",), "Did you mean 'verify'?"),
        (("jobs", "list", "--jsn"), "--json"),
        (("run", "injest"), "'ingest'"),
        (("sources", "check"), "Missing argument 'files'"),
        (("stack", "up", "--brokers", "many"), "--brokers"),
        (("--config", "absent.toml", "jobs", "list"), "absent.toml"),
        (("sources", "check", "--source", "slurn", "file"), "'slurm'"),
        (("sources", "check", "--limit", "-1", "file"), "--limit"),
    ],
)
def test_usage_error_exits_with_2_and_a_suggestion(words: tuple[str, ...], says: str, tmp_path: Path) -> None:
    done = finality(*words, folder=tmp_path)
    assert done.code == 2, done
    assert says in one_line(done), done


@pytest.mark.parametrize("words", [(), ("jobs",)])
def test_a_bare_group_shows_its_help_once(words: tuple[str, ...], tmp_path: Path) -> None:
    done = finality(*words, folder=tmp_path)
    assert done.code == 2
    assert (done.out + done.err).count("Usage:") == 1


@pytest.mark.parametrize("words", [("jobs", "list"), ("verify",), ("setup", "check"), ("run", "ingest", "--wait", "0")])
def test_missing_site_exits_with_3(words: tuple[str, ...], tmp_path: Path) -> None:
    done = finality(*words, folder=tmp_path)
    assert done.code == 3, done
    assert "finality stack up" in one_line(done), done


@pytest.mark.parametrize("words", [("setup", "check"), ("verify",)])
def test_unreachable_brokers_exit_with_3(words: tuple[str, ...], tmp_path: Path) -> None:
    (tmp_path / "sites.toml").write_text(CONTEXT)
    done = finality("--config", "sites.toml", *words, folder=tmp_path)
    assert done.code == 3, done
    assert "127.0.0.1:1" in one_line(done), done


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("nonsense", "not valid TOML"),
        ("[sites.primary]\nredis = {}\n", "kafka"),
        (CONTEXT.replace("kafka", "kafak"), "kafak"),
        ("namespce = 'x'\n" + CONTEXT, "did you mean 'namespace'"),
        ("", "no site"),
    ],
)
def test_invalid_configuration_exits_with_2_and_shows_the_location(text: str, says: str, tmp_path: Path) -> None:
    (tmp_path / "sites.toml").write_text(text)
    done = finality("jobs", "list", folder=tmp_path, FINALITY_CONFIG="sites.toml")
    line = one_line(done)
    assert (done.code, says in line or "sites" in line, "sites.toml" in line) == (2, True, True), done


def test_the_trace_is_shown_with_debug_only(tmp_path: Path) -> None:
    assert "Traceback" not in finality("jobs", "list", folder=tmp_path).err
    shown = finality("--debug", "jobs", "list", folder=tmp_path)
    assert shown.code == 3
    assert "Traceback" in shown.err
    assert shown.err.splitlines()[-1][:10] == "finality: "


@pytest.mark.parametrize(
    ("content", "code", "says"),
    [
        (None, 3, "No such file"),
        (b"", 2, "empty"),
        (bytes(range(256)) * 40, 2, "no source recognises"),
        (b"just words\nand more\n", 2, "no source recognises"),
        (b"{}\n[]\n", 2, "no source recognises"),
        (HALF, 2, "damaged gzip"),
    ],
    ids=["absent", "empty", "junk", "prose", "bare-json", "torn-gzip"],
)
def test_unmappable_file_gives_a_one_line_error(content: bytes | None, code: int, says: str, tmp_path: Path) -> None:
    name = "events.gz" if content and content[:2] == b"\x1f\x8b" else "events.ndjson"
    if content is not None:
        (tmp_path / name).write_bytes(content)
    done = finality("sources", "check", name, folder=tmp_path)
    line = one_line(done)
    assert done.code == code, done
    assert says in line, done
    assert name in line, done


def test_folder_without_usable_files_gives_a_one_line_error(tmp_path: Path) -> None:
    (tmp_path / "folder").mkdir()
    done = finality("sources", "check", "folder", folder=tmp_path)
    assert done.code == 3, done
    assert "irectory" in one_line(done), done
    done = finality("contracts", "check", "folder", folder=tmp_path)
    assert done.code == 2, done
    assert "no contracts in this folder" in one_line(done), done


def test_dry_run_reports_invalid_input_in_one_line(tmp_path: Path) -> None:
    (tmp_path / "short.yaml").write_text(CONTRACT)
    (tmp_path / "bad.yaml").write_text(CONTRACT.replace("targetState", "targetStat"))
    log = DATA / "slurm" / "sacct.log"
    cases = [
        (("bad.yaml", log, "--source", "slurm"), 2, "targetState"),
        (("absent.yaml", log, "--source", "slurm"), 3, "absent.yaml"),
        (("short.yaml", "absent.log", "--source", "slurm"), 3, "absent.log"),
        (("short.yaml", log, "--source", "slrm"), 2, "'slurm'"),
    ]
    for words, code, says in cases:
        done = finality("contracts", "dry-run", *words, folder=tmp_path)
        assert (done.code, says in one_line(done)) == (code, True), done


def test_closed_stdout_pipe_is_not_an_error(tmp_path: Path) -> None:
    path = DATA / "kubernetes" / "objects.ndjson"
    words = [sys.executable, "-m", "finality", "sources", "check", "--json", str(path)]
    with subprocess.Popen(words, cwd=tmp_path, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert process.stdout is not None
        assert process.stderr is not None
        process.stdout.close()
        said = process.stderr.read()
        assert process.wait(120) == 0
        assert said == b""


@pytest.mark.slow
@pytest.mark.parametrize("coding", ["ascii", "latin-1", "utf-8"])
def test_characters_outside_the_terminal_encoding_are_json_escaped(tmp_path: Path, coding: str) -> None:
    event = {"job": "a/canonical/b/c/d", "phase": "FAILED", "word": "caf\u00e9 \U0001f600"}
    (tmp_path / "jobs.json").write_text(json.dumps(event))
    for words in ((), ("--json",)):
        done = subprocess.run(
            [sys.executable, "-m", "finality", "sources", "check", *words, "jobs.json"],
            cwd=tmp_path,
            env=os.environ | {"PYTHONIOENCODING": coding},
            capture_output=True,
            check=True,
            timeout=300,
        )
    assert json.loads(done.stdout.decode(coding))["jobs"][0]["word"] == event["word"]
