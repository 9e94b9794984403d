"""Runs benchmarks, each in a process of its own, and prints their tables. docs/reference/EVIDENCE.md has a selection.

Without a name it runs those in `USUAL`, which takes about two hours on two cores. They measure what an event costs here
and in other programs, and how that cost grows with a site. The others concern large state, outages, several voters,
distant sites and many partitions. Trust ratios more than timings, because one run measures both sides.
"""

from __future__ import annotations

import argparse
import datetime
import json
import os
import platform
import shutil
import subprocess
import sys
import time
from contextlib import redirect_stdout
from importlib import import_module
from pathlib import Path

import msgspec

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests"))

from bench.bench_ratios import document, ratio_lines  # noqa: E402
from bench.bench_rows import Table  # noqa: E402

BENCHES = {
    "line": "bench_line:line",
    "realistic": "bench_realistic:realistic",
    "serve": "bench_serve:serving",
    "local": "bench_local:local",
    "traffic": "bench_traffic:traffic",
    "rates": "bench_traffic:rates",
    "copy": "bench_copy:copying",
    "consumers": "bench_consumers:consumers",
    "api": "bench_api:api",
    "parts": "bench_parts:parts",
    "sources": "bench_sources:sources",
    "neighbours": "bench_neighbours:neighbours",
    "names": "bench_names:names",
    "notes": "bench_notes:notes",
    "tenants": "bench_tenants:tenants",
    "dependants": "bench_dependants:dependants",
    "storm": "bench_storm:storm",
    "storm-rate": "bench_imports:storm_rate",
    "imports": "bench_imports:imports",
    "attempts": "bench_wide_site:attempts",
    "wide-site": "bench_wide_site:wide_site",
    "index-rebuild": "bench_index_rebuild:index_rebuild",
    "delays": "bench_delays:delays",
    "validator": "bench_validator:validator",
    "exec": "bench_exec:starting",
    "pings": "bench_pings:pings",
    "timeline": "bench_timeline:timeline",
    "causes": "bench_causes:causes",
    "placement": "bench_placement:placement",
    "borg": "bench_placement:borg",
    "state": "run:state",
    "recovery": "bench_recovery:recovery",
    "finished-runs": "bench_finished_runs:finished_runs",
    "verify-memory": "bench_verify_memory:verify_memory",
    "quorum": "bench_quorum:quorum",
    "voters": "bench_quorum:few_and_many",
    "backlog": "bench_backlog:backlog",
    "failover": "bench_failover:failover",
    "failover-command": "bench_failover_command:failover_command",
    "takeovers": "bench_takeovers:takeovers",
    "failback": "bench_failback:failback",
    "distance": "bench_copy:distance",
    "quiet": "bench_quiet:quiet",
    "growth": "bench_growth:growth",
    "kubernetes": "bench_kubernetes:kubernetes",
    "workflows": "bench_workflows:workflows",
    "year": "bench_year:year",
    "agent": "bench_agent:agent",
    "release-line": "bench_release:release_line",
    "release-start": "bench_release:release_start",
    "release-load": "bench_release:release_load",
    "release-paths": "bench_paths:paths",
    "release-serve": "bench_whole:release_serve",
    "release-index": "bench_index:release_index",
    "verdicts": "bench_verdicts:verdicts",
    "schedules": "bench_verdicts:schedules",
    "sizes": "bench_sizes:sizes",
    "clients": "bench_clients:clients",
    "daily-use": "bench_daily_use:daily_use",
    "large": "bench_sizes:large",
    "ceiling": "bench_ceiling:ceiling",
    "release-memory": "bench_sizes:release_memory",
    "postgres": "bench_postgres:postgres",
    "release-copy": "bench_release:release_copy",
}
USUAL = (
    "line",
    "realistic",
    "serve",
    "local",
    "copy",
    "consumers",
    "daily-use",
    "api",
    "parts",
    "sources",
    "neighbours",
    "year",
    "names",
    "notes",
    "exec",
    "pings",
    "timeline",
    "causes",
    "validator",
    "storm",
    "storm-rate",
    "imports",
    "attempts",
    "wide-site",
    "delays",
    "tenants",
    "dependants",
    "agent",
    "placement",
    "sizes",
    "ceiling",
    "finished-runs",
    "verify-memory",
    "index-rebuild",
    "clients",
    "traffic",
    "failover-command",
    "takeovers",
    "failback",
    "release-serve",
    "release-index",
    "verdicts",
    "schedules",
    "release-paths",
    "release-line",
    "release-start",
    "release-memory",
)
EVIDENCE = (  # The word `evidence` runs these, which give all timings of docs/reference/EVIDENCE.md.
    "storm",
    "tenants",
    "delays",
    "rates",
    "local",
    "failover",
    "takeovers",
    "line",
    "realistic",
    "copy",
    "distance",
    "consumers",
    "sizes",
    "large",
    "ceiling",
    "finished-runs",
    "index-rebuild",
    "timeline",
    "pings",
    "recovery",
)
LIMIT_S = 3_600.0  # of one bench: it ends what hangs, and leaves time for slow machines


def state() -> list[Table]:
    """How quick and how small the fold stays when there is much to remember."""
    from bench.bench_parts import bare_cost
    from bench.bench_state import memory, sizes
    from support.histories.borg_history import event_records, sample_events

    bare = bare_cost(event_records(sample_events()[:40_000]))
    return [sizes(bare), memory()]


def measure(name: str) -> bytes:
    """One bench, in this process; its tables as JSON. What it says on the way, as of jars that it fetches, is none."""
    module, _, function = BENCHES[name].partition(":")
    with redirect_stdout(sys.stderr):
        tables: list[Table] = getattr(import_module(f"bench.{module}"), function)()
    return msgspec.json.encode(tables)


def run(name: str) -> list[Table]:
    """Tables of one bench, measured in a child process. Exits with its code where it fails."""
    began = time.monotonic()
    child = subprocess.run(
        [sys.executable, str(Path(__file__)), "--measure", name], stdout=subprocess.PIPE, timeout=LIMIT_S, check=False
    )
    if child.returncode:
        sys.exit(child.returncode)
    print(f"{name}: {time.monotonic() - began:.0f} s", file=sys.stderr, flush=True)
    return msgspec.json.decode(child.stdout, type=list[Table])


def _commit() -> str:
    """The commit, with a mark if files have changed since, or "" without git."""
    if not shutil.which("git"):
        return ""
    words = ["git", "describe", "--always", "--dirty", "--exclude", "*"]
    return subprocess.run(words, cwd=ROOT, capture_output=True, text=True, check=False).stdout.strip()


def where() -> dict[str, str]:
    """Where and on what this was measured."""
    model = platform.processor() or platform.machine()
    cpuinfo = Path("/proc/cpuinfo")
    if cpuinfo.exists():
        names = [line.partition(":")[2].strip() for line in cpuinfo.read_text().splitlines() if "model name" in line]
        model = names[0] if names else model
    return {
        "commit": _commit() or "unknown",
        "date": str(datetime.datetime.now(datetime.UTC).date()),
        "load": f"{os.getloadavg()[0]:.1f}",
        "machine": f"{os.cpu_count()} × {model}",
        "python": platform.python_version(),
    }


def main(words: list[str]) -> int:
    """See the module's head."""
    if words[:1] == ["--measure"]:
        sys.stdout.buffer.write(measure(words[1]))
        return 0
    parser = argparse.ArgumentParser(prog="bench", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument(
        "benches", nargs="*", metavar="BENCH", help=f"some of {', '.join(BENCHES)}, or evidence; else the usual ones"
    )
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write the ratios to this file")
    chosen = parser.parse_args(words)
    if unknown := set(chosen.benches) - {*BENCHES, "evidence"}:
        parser.error(f"{' '.join(sorted(unknown))}: use {', '.join(BENCHES)}")
    if chosen.json and not chosen.json.absolute().parent.is_dir():
        parser.error(f"{chosen.json}: there is no such folder")
    here = where()
    print(", ".join(f"{name} {value}" for name, value in here.items()) + "\n")
    names = [name for word in chosen.benches for name in (EVIDENCE if word == "evidence" else [word])]
    ratios = []
    for name in names or USUAL:  # Each result is printed at once, so that a later failure does not lose it.
        for table in run(name):
            print("\n".join([*table.lines(), *(ratio_lines(table.ratios) if table.ratios else ())]), flush=True)
            ratios += table.ratios
    if chosen.json:
        chosen.json.write_text(json.dumps(document(ratios, here), indent=1, sort_keys=True, ensure_ascii=False) + "\n")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
