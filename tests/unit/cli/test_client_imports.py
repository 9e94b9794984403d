"""A command with a URL loads neither Kafka's client, Redis's client nor the server."""

import subprocess
import sys

import pytest

from finality.cli.command_table import COMMANDS
from serve.command_cases import QUERIES, SEQUENCE, cases_in

PROGRAM = """
import sys
from finality.cli.main import command_line

for words in sys.argv[1:]:
    command_line(*words.split())
    loaded = {"confluent_kafka", "redis", "litestar", "finality.api.backend"} & sys.modules.keys()
    assert not loaded, f"finality {words} loads {loaded}"
"""


@pytest.mark.slow
def test_no_command_that_can_use_the_api_loads_a_server_or_its_client():
    lines = {" ".join(line.split()[:2]) for table in (QUERIES, SEQUENCE) for _, line in cases_in(table)}
    commands = sorted({line if line.startswith("site ") else line.split()[0] for line in lines})
    assert {"jobs", "series", "contracts"} <= set(commands) & COMMANDS.keys()
    done = subprocess.run([sys.executable, "-c", PROGRAM, *commands], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def test_a_failover_starts_without_the_sources_the_verifier_and_the_api_client():
    program = "import sys; from finality.cli.main import command_line as c; c('site', 'failover'); print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", program], text=True).split()
    assert "finality.site.takeover.run" in loaded
    assert {"finality.sources", "finality.verify", "finality.client"}.isdisjoint(loaded)


@pytest.mark.parametrize(
    ("words", "unused"),
    [
        ("--version", {"typer", "rich", "msgspec"}),
        ("--help", {"typer", "msgspec"}),
        ("jobs list --help", {"finality.sources", "finality.verify", "finality.core.contracts.contract", "asyncio"}),
        ("series show --help", {"finality.sources", "finality.plugins", "finality.core.contracts.contract"}),
    ],
)
def test_a_daily_command_loads_only_what_it_uses(words, unused):
    program = "import atexit, sys, finality.cli.main as m; atexit.register(lambda: print(*sys.modules)); m.run()"
    loaded = subprocess.check_output([sys.executable, "-c", program, *words.split()], text=True).splitlines()[-1]
    assert "finality.cli.main" in loaded
    assert unused.isdisjoint(loaded.split())
