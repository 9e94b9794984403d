"""Plays the given cases, or all of them, and prints the incorrect views of each as JSON."""

import argparse
import json
import sys
import tempfile
from pathlib import Path

from promises.forking import in_new_process
from promises.scenes.cases import CASES
from promises.scenes.team import SceneTeam
from promises.virtual.lazy_routes import analyse_routes_lazily
from promises.virtual.substitution import load_product


def wrong_views(name, index_url):
    analyse_routes_lazily()
    with tempfile.TemporaryDirectory(prefix="finality-promises-") as folder:
        team = SceneTeam(Path(folder), index_url)
        expected = CASES[name](team)
        actual = team.final_views()
    wrong = [view for view, answer in expected.items() if answer != actual[view]]
    return [f"{view} is {actual[view]}, but must be {expected[view]}" for view in wrong]


def main():
    parser = argparse.ArgumentParser(prog="python -m promises.scenes", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="CASE")
    parser.add_argument("--database", default="", help="An empty PostgreSQL database for the index of one case.")
    options = parser.parse_args()
    if unknown := sorted(set(options.names) - CASES.keys()):
        parser.error(f"there is no case {unknown[0]}; choose from {', '.join(CASES)}")
    if options.database and len(options.names) != 1:
        parser.error("--database needs exactly one case, because each needs an empty database")
    load_product()
    results = {}
    for name in options.names or CASES:
        try:
            results[name] = in_new_process(wrong_views, name, options.database)
        except RuntimeError as error:
            results[name] = [str(error)]
    print(json.dumps(results, indent=1))
    return int(any(results.values()))


if __name__ == "__main__":
    sys.exit(main())
