"""Every command has a tested API path or a stated reason, and every new route has a test of its access rules."""

from __future__ import annotations

import json
from collections import defaultdict

from typer.main import get_command

from finality.api.declarations.operation import all_operations
from finality.cli.main import command_line
from serve.command_cases import QUERIES, SEQUENCE, cases_in
from serve.route_cases import route_cases
from support.released_source import LAST_RELEASE
from support.tree import ROOT

WITHOUT_API = {
    "It reads only local files.": "actions check, config check, contracts check, sources check, sources list, "
    "sources preset, drills list, drills verify, drills key, setup plan, setup key, setup redis-users",
    "It always reports to the API at FINALITY_URL.": "exec, agent",
    "It starts or stops processes on this machine.": "demo, serve, run, simulate, stack up, stack status, stack logs, "
    "stack down, fleets stop",
    "It prepares or repairs the servers that the API needs.": "setup apply, setup check, setup resume, "
    "site voters, site fold, site add, site rebuild, site remove, site accept-loss, archive restore, restore",
    "It belongs to a failover, which must work while the API is down.": "site switchover, site failover, "
    "site takeover, site watch, site pause, site back, site failback, site fork, site lag, drills run",
    "It checks or copies the log itself, without trusting a service.": "verify, rollouts check-build, archive write, "
    "archive status, backup",
    "It needs the secrets and programs of the executor, which the API must not use.": "actions try",
    "It needs credentials for a cluster or a schema registry.": "kubernetes release, interfaces impact",
    "It imports files of any size and tenant into Kafka. Teams send events to /api/v1/events.": "replay",
    "It belongs to the site's operators, not to a team's daily work.": "fleets list, decisions show, interfaces add, "
    "interfaces list, interfaces show, interfaces remove",
}


def commands_of(command, name=""):
    """Each command's name, and whether it has the option --api."""
    if not hasattr(command, "commands"):
        yield name.strip(), any("--api" in parameter.opts for parameter in command.params)
    for word, child in getattr(command, "commands", {}).items():
        yield from commands_of(child, f"{name} {word}")


def test_a_command_has_a_tested_api_path_or_a_reason():
    commands = dict(commands_of(get_command(command_line())))
    explained = {name for names in WITHOUT_API.values() for name in names.split(", ")}
    assert {name for name, has_api in commands.items() if not has_api} == explained
    lines = [f"{line} " for table in (QUERIES, SEQUENCE) for code, line in cases_in(table) if code < 2]
    assert [name for name in commands.keys() - explained if not any(x.startswith(f"{name} ") for x in lines)] == []


def test_every_new_route_is_tried_with_each_role_and_from_another_tenant():
    """Another test keeps `openapi.json` equal to what the API serves."""
    paths = json.loads((ROOT / "schemas/openapi.json").read_text("utf-8"))["paths"]
    routes = {f"{method.upper()} {path}" for path, methods in paths.items() for method in methods}
    routes |= {f"POST /api/v1{operation.path}" for operation in all_operations()}
    released = json.loads((ROOT / f"tests/unit/released/{LAST_RELEASE}.json").read_text("utf-8"))["routes"]
    tried = {" ".join(case.request).partition("?")[0] for case in route_cases(defaultdict(str))}
    # Producers may call these, so test_ping_clients.py tries their roles and tenants.
    tried |= {"PUT /api/v1/ping/{name}", "PUT /api/v1/ping/{name}/{event}"}
    # These need a site that keeps output, so test_output_routes.py tries their roles and tenants.
    tried |= {"POST /api/v1/script-outputs", "GET /api/v1/jobs/{key}/output.txt"}
    # These need no token and say nothing about a tenant. test_unattended_takeovers.py calls them without one.
    tried |= {"GET /api/v1/health/accepting", "GET /api/v1/health/active"}
    assert routes - set(released) <= tried
    assert tried <= routes
