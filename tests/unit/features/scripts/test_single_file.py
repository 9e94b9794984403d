"""The file that the API serves reports a run with nothing but the standard library."""

import subprocess
import sys
from contextlib import closing
from hashlib import sha256

import pytest

from finality.cli.main import command_line
from support.api.api_case import ApiCase
from support.api.intake_case import IntakeCase
from support.servers.environments import conda_programs
from support.spool_senders import senders_of
from support.waiting import until


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    folder = tmp_path_factory.mktemp("download")
    with closing(ApiCase(folder, [])) as case:
        case.principal = lambda headers, cookies: None
        with case.client() as client:
            content, checksum = (client.get(f"/download/finality.pyz{end}").content for end in ("", ".sha256"))
    assert checksum.decode() == f"{sha256(content).hexdigest()}  finality.pyz\n"
    (folder / "finality").write_bytes(content)
    return folder / "finality"


def run(program, *words, python=sys.executable, **variables):
    """`-I -S` leaves out every installed package."""
    words = [python, "-I", "-S", program, *words]
    variables = {"PATH": "/usr/bin:/bin", "FINALITY_BACKGROUND": "none", **variables}
    return subprocess.run(words, env=variables, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("version", ["own", pytest.param("3.9", marks=pytest.mark.release)])
def test_it_reports_spools_and_flushes(program, version, tmp_path):
    python = sys.executable if version == "own" else conda_programs("python", version) / "python"
    script = "echo rows=7 > $FINALITY_METRICS; echo disk full >&2; exit 3"
    with closing(IntakeCase(True)) as case:
        given = {"python": python, "FINALITY_URL": case.serve(), "FINALITY_SPOOL": str(tmp_path / "spool")}
        done = run(program, "exec", "--name=backup", "--label", "team=db", "--", "sh", "-c", script, **given)
        assert done.returncode == 3
        assert done.stderr == "disk full\n"
        event = next(event for event in case.events if event.phase == "FAILED")  # A report may be sent twice.
        assert event.series == "backup"
        assert event.message == "disk full"
        assert event.labels["team"] == "db"
        assert event.metrics["rows"] == "7"
        assert run(program, "exec", "--name=slow", "--timeout=0.1s", "sleep", "60", **given).returncode == 124

        merged = ["sh", "-c", 'exec "$@" 2>&1', "sh", python, "-I", "-S", program, "exec", "--name=merged"]
        variables = {"PATH": "/usr/bin:/bin", "FINALITY_URL": given["FINALITY_URL"], "FINALITY_SPOOL": str(tmp_path)}
        done = subprocess.run(
            [*merged, "sh", "-c", "echo no rows; exit 1"], env=variables, capture_output=True, check=False
        )
        assert done.returncode == 1
        assert done.stdout == b"no rows\n"
        assert ("merged", "no rows") in {(event.series, event.message) for event in case.events}

        away = given | {"FINALITY_URL": f"{given['FINALITY_URL']}/absent"}
        assert run(program, "exec", "--name=later", "true", **away).returncode == 0
        assert run(program, "exec", "--flush", **away).returncode == 3
        assert "later" not in {event.series for event in case.events}
        both = given | {"FINALITY_URL": f"{away['FINALITY_URL']},{given['FINALITY_URL']}"}
        assert run(program, "exec", "--flush", **both).returncode == 0
        assert ("later", "SUCCEEDED") in {(event.series, event.phase) for event in case.events}

        case.is_down = True
        secret = {"FINALITY_BACKGROUND": "", "DB_PASSWORD": "Tr4ced-9fK2"}
        with senders_of(tmp_path / "spool"):
            run(program, "exec", "--name=outage", "sh", "-c", "echo $DB_PASSWORD >&2; exit 1", **given, **secret)
            case.is_down = False
            until(lambda: ("outage", "***") in {(event.series, event.message) for event in case.events}, "the report")


@pytest.mark.parametrize(
    ("words", "advice"),
    [
        ("jobs list", "only the command 'exec'"),
        ("exec true", "finality exec --name backup"),
        ("exec --flush --name x", "finality exec --name backup"),
        ("exec --flush --tenant acme", "FINALITY_URL is not set"),
        ("exec --name x --timeout soon true", "is not a duration"),
    ],
)
def test_wrong_usage_gives_a_one_line_error(program, words, advice):
    done = run(program, *words.split())
    assert done.returncode == 2, done
    assert done.stderr.count("\n") == 1, done
    assert advice in done.stderr, done


def test_its_help_has_every_option_of_the_full_command(program):
    from typer.main import get_command

    options = {name for one in get_command(command_line("exec")).commands["exec"].params for name in one.opts}
    assert {word for word in run(program, "--help").stdout.split() if word[:2] == "--" != word} == options - {"command"}
