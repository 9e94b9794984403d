"""Source documents and records for the tests of existing topics."""

from __future__ import annotations

import socket
import time
from contextlib import contextmanager

from finality.settings import load_context
from support.command import finality

PHASES = "STARTED: RUNNING, COMPLETED: SUCCEEDED, ERROR: FAILED"


def command(config, *words, code=0):
    done = finality("--config", config, *words, folder=config.parent)
    assert done.code == code, done.err
    return done


def write_source(config, name, spec, ident="job_id"):
    path = config.with_name(f"{name}.yaml")
    path.write_text(
        f"apiVersion: finality.dev/v1alpha1\nkind: Source\nmetadata: {{name: {name}, tenant: acme}}\n"
        f"spec: {{id: {ident}, at: ts, phase: {{from: status, map: {{{PHASES}}}}}, {spec}}}\n"
    )
    return path


def apply_source(config, name, spec, ident="job_id"):
    """Apply a Source of the tenant acme, and return its row of the JSON output."""
    return command(config, "sources", "apply", write_source(config, name, spec, ident), "--json").document["applied"][0]


@contextmanager
def without_standby(config):
    """A copy of the configuration in which the standby's Kafka refuses connections."""
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        servers = load_context(str(config)).site("dr").kafka["bootstrap.servers"]
        path = config.with_name("alone.toml")
        path.write_text(config.read_text().replace(servers, f"127.0.0.1:{closed.getsockname()[1]}"))
        yield path


def records_of(first, count):
    """One record for each job. Every third job fails."""
    now = time.time_ns() // 10**6
    return [
        {
            "job_id": f"r{number}",
            "status": "ERROR" if number % 3 == 2 else "COMPLETED",
            "ts": now,
            "zone": f"z{number % 2}",
        }
        for number in range(first, first + count)
    ]


def all_jobs(site):
    """The outcome of every job that the API lists."""
    found = {}
    after = ""
    while (page := site.get(f"jobs?limit=1000{after}")) is not None:
        found |= {row["key"]: row["outcome"] for row in page["jobs"]}
        if not page["next"]:
            break
        after = f"&cursor={page['next']}"
    return found
