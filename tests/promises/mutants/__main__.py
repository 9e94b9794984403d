"""Chooses random mutants from the lines of the schedule, alert, action and report code that the stories execute.

A mutant is detected if a story then has a violation or cannot be played to its end. Each mutant gets the stories that
execute its line most often.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random

from promises.mutants.mutations import Mutation, mutations_of, plant
from promises.run import stories_of
from promises.stories.draw import draw_story

FEATURES = Path(__file__).resolve().parents[3] / "services" / "finality" / "features"
FOLDERS = tuple(f"{FEATURES / name}{os.sep}" for name in ("schedules", "alerts", "actions", "objectives"))
FOLDERS += (f"{FEATURES.parent / 'index' / 'timeline'}{os.sep}",)


def parse_arguments():
    parser = argparse.ArgumentParser(prog="python -m promises.mutants", description=__doc__)
    parser.add_argument("--draw", type=int, default=1, help="The seed from which the mutants are drawn.")
    parser.add_argument("--count", type=int, default=30, help="The number of mutants.")
    parser.add_argument("--only", type=int, nargs="+", help="Try only the mutants with these numbers.")
    parser.add_argument("--seeds", type=int, default=8, help="Use the stories of this many seeds.")
    parser.add_argument("--stories", type=int, default=40, help="The most stories for one mutant.")
    parser.add_argument("--lines", type=Path, help="Keep the executed lines in this file, and reuse them.")
    parser.add_argument("--try", dest="trial", help=argparse.SUPPRESS)
    return parser.parse_args()


def count_lines():
    """Start to count the executed lines. Return a function that gives the counts."""
    counts = Counter()

    def trace_line(frame, event, _):
        counts[frame.f_code.co_filename, frame.f_lineno] += event == "line"
        return trace_line

    sys.settrace(lambda frame, *_: trace_line if frame.f_code.co_filename.startswith(FOLDERS) else None)
    return lambda: {"lines": [[*position, count] for position, count in counts.items() if count]}


def executed_lines(options):
    """Return the lines that each story executes.

    A story that already fails is omitted: it would detect every mutant.
    """
    if options.lines and options.lines.exists():
        return json.loads(options.lines.read_text())
    from promises.case_runner import CaseRunner, kinds_in

    stories = [story for seed in range(1, options.seeds + 1) for story in stories_of(seed)]
    lines = {}
    for result in CaseRunner(os.cpu_count(), measure=count_lines).results(stories):
        print(f"story {result['seed']} ({len(lines) + 1} of {len(stories)})", file=sys.stderr)
        if kinds := kinds_in(result):
            print(f"It is left out, because it breaks promise {min(kinds)}", file=sys.stderr)
        else:
            lines[result["seed"]] = result["lines"]
    if options.lines:
        options.lines.write_text(json.dumps(lines))
    return lines


def draw_mutants(lines, options):
    """Return each mutant with the seeds of its stories. Every mutable line is equally likely."""
    counts = defaultdict(Counter)
    for seed, executed in lines.items():
        for file, line, count in executed:
            counts[file, line][seed] = count
    possible = defaultdict(list)
    for file in sorted({file for file, _ in counts}):
        for mutation in mutations_of(file):
            possible[file, mutation.line].append(mutation)
    rng = Random(options.draw)
    positions = rng.sample(sorted(counts.keys() & possible.keys()), options.count)
    return [
        (rng.choice(possible[position]), [seed for seed, _ in counts[position].most_common(options.stories)])
        for position in positions
    ]


def try_mutant(mutation, seeds):
    """Return the finding of the first story that detects the mutant, or an empty string. This uses a new process."""
    words = [sys.executable, "-m", "promises.mutants", "--try", json.dumps([mutation, seeds])]
    return subprocess.run(words, capture_output=True, text=True, check=True).stdout.strip()


def play_with(mutation, seeds):
    plant(mutation)
    from promises.case_runner import CaseRunner, kinds_in

    for result in CaseRunner(1).results([draw_story(seed) for seed in seeds]):
        if kinds := kinds_in(result):
            print(f"story {result['seed']}, promise {min(kinds)}")
            return


def main():
    options = parse_arguments()
    if os.environ.get("PYTHONHASHSEED") != "0":
        os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], os.environ | {"PYTHONHASHSEED": "0"})
    if options.trial:
        mutation, seeds = json.loads(options.trial)
        play_with(Mutation(*mutation), seeds)
        return
    mutants = dict(enumerate(draw_mutants(executed_lines(options), options), 1))
    numbers = options.only or list(mutants)
    found = 0
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for number, finding in zip(numbers, pool.map(lambda at: try_mutant(*mutants[at]), numbers), strict=True):
            mutation, seeds = mutants[number]
            verdict = f"found in {finding}" if finding else f"SURVIVED {len(seeds)} stories"
            print(f"{number}. {Path(mutation.file).relative_to(FEATURES.parent)}:{mutation.line}: {verdict}")
            print(f"   - {mutation.before}\n   + {mutation.after}", flush=True)
            found += bool(finding)
    print(f"{found} of {len(numbers)} mutants were found.")


if __name__ == "__main__":
    main()
