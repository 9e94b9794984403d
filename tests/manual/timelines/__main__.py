"""Rewrites the timelines in the manual: PYTHONPATH=tests .venv/bin/python -m manual.timelines

With `--json`, it prints them instead.
"""

import json
import sys

from manual.timelines.night import play
from manual.timelines.story import load_stories
from manual.timelines.tables import pages_with_timelines, timeline, with_timelines


def main() -> None:
    stories = load_stories()
    timelines = {name: timeline(stories[name], minutes) for name, minutes in play(stories).items()}
    if sys.argv[1:] == ["--json"]:
        print(json.dumps(timelines))
        return
    for path in pages_with_timelines():
        path.write_text(with_timelines(path.read_text("utf-8"), timelines), "utf-8", newline="\n")


if __name__ == "__main__":
    main()
