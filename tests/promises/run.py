"""Plays days of the simulated company in virtual time, and judges the eight promises. This is `make promises`."""

from __future__ import annotations

import argparse
import json
import multiprocessing
import os
import sys
import time
from collections import Counter
from functools import partial
from pathlib import Path

from promises.judge import Judge
from promises.stories import kind_of, story_of


def judge_seed(seed, profile, is_verbose):
    from promises.virtual.installation import play_day

    judge = Judge(*play_day(seed, profile, is_verbose))
    violations = [{"kind": kind_of(judge, one), "story": story_of(judge, one)} for one in judge.violations()]
    counts = {"runs": len(judge.truth), "misses": len(judge.misses), "notifications": len(judge.seen.notifications)}
    return {"seed": seed, **counts, "violations": violations}, time.process_time()


def parse_arguments():
    parser = argparse.ArgumentParser(prog="make promises", description=__doc__)
    parser.add_argument("--seed", type=int, nargs="+", help="The first seed, or a list of seeds. Default: 1.")
    parser.add_argument("--seeds", type=int, help="The number of seeds. Default: 10, or 1 with --seed.")
    parser.add_argument("--profile", choices=("faults", "no-faults", "calm"), default="faults")
    parser.add_argument("--json", type=Path, help="Also write all results to this file.")
    parser.add_argument("--processes", type=int, default=os.cpu_count())
    parser.add_argument("--verbose", action="store_true", help="Print the log of the services.")
    chosen = parser.parse_args()
    if chosen.seeds is not None and not 1 <= chosen.seeds <= 100_000:
        parser.error("SEEDS must be between 1 and 100000")
    first = (chosen.seed or [1])[0]
    return chosen, range(first, first + chosen.seeds) if chosen.seeds else chosen.seed or range(1, 11)


def main():
    chosen, seeds = parse_arguments()
    if os.environ.get("PYTHONHASHSEED") != "0":  # The order in which the product iterates over a set must not vary.
        os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], os.environ | {"PYTHONHASHSEED": "0"})
    from promises.virtual.substitution import load_product

    load_product()
    results, kinds, first_seed = [], Counter(), {}
    play = partial(judge_seed, profile=chosen.profile, is_verbose=chosen.verbose)
    with multiprocessing.get_context("fork").Pool(min(chosen.processes, len(seeds)), maxtasksperchild=1) as pool:
        for result, cpu_s in pool.imap(play, seeds):
            results.append(result)
            for one in result["violations"]:
                if len(seeds) == 1 or one["kind"] not in kinds:  # `SEED=n` shows all stories of a seed.
                    print(one["story"], end="\n\n")
                kinds[one["kind"]] += 1
                first_seed.setdefault(one["kind"], result["seed"])
            progress = f"seed {result['seed']} ({len(results)} of {len(seeds)})"
            found = "".join(f"; promise {kind}" for kind in dict.fromkeys(one["kind"] for one in result["violations"]))
            count = len(result["violations"])
            print(f"{progress}: {count} violations, {cpu_s:.1f} CPU seconds{found}", file=sys.stderr)
    if chosen.json:
        chosen.json.write_text(json.dumps(results, indent=1) + "\n")
    for kind, count in sorted(kinds.items()):
        print(f"{count:6}  promise {kind} (first in seed {first_seed[kind]})")
    broken = Counter(kind[0] for kind in kinds.elements())
    runs, misses = (sum(result[name] for result in results) for name in ("runs", "misses"))
    print(f"{runs} runs, {misses} true misses, violations: " + " ".join(f"P{n}={broken[n]}" for n in "12345678"))
    return int(bool(kinds))


if __name__ == "__main__":
    sys.exit(main())
