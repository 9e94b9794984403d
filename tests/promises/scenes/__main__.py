"""Plays cases, and prints as JSON what each view has said wrongly in each. Without names, it plays all of them."""

import argparse
import json
import sys
import tempfile
from pathlib import Path

from promises.forking import in_new_process
from promises.scenes.cases import CASES
from promises.scenes.team import Team
from promises.virtual.lazy_routes import analyse_routes_lazily
from promises.virtual.substitution import load_product


def wrong_views(name, index_url):
    analyse_routes_lazily()
    with tempfile.TemporaryDirectory(prefix="finality-promises-") as folder:
        team = Team(Path(folder), index_url)
        required = CASES[name](team)
        said = team.final_answer()
    wrong = [view for view, answer in required.items() if answer != said[view]]
    return [f"{view} is {said[view]}, but must be {required[view]}" for view in wrong]


def main():
    parser = argparse.ArgumentParser(prog="python -m promises.scenes", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="CASE")
    parser.add_argument("--database", default="", help="An empty PostgreSQL database for the index of one case.")
    chosen = parser.parse_args()
    if unknown := sorted(set(chosen.names) - CASES.keys()):
        parser.error(f"there is no case {unknown[0]}; choose from {', '.join(CASES)}")
    if chosen.database and len(chosen.names) != 1:
        parser.error("--database needs exactly one case, because each needs an empty database")
    load_product()
    results = {}
    for name in chosen.names or CASES:
        try:
            results[name] = in_new_process(wrong_views, name, chosen.database)
        except RuntimeError as error:
            results[name] = [str(error)]
    print(json.dumps(results, indent=1))
    return int(any(results.values()))


if __name__ == "__main__":
    sys.exit(main())
