"""Plays one case for each line of its input, and answers with one line of JSON. The product is imported only once.

A line is the seed of a day, the seed of a story such as 7.12, or the file of a story.
"""

import json
import os
import sys

from promises.case_runner import CaseRunner
from promises.run import read_story

if __name__ == "__main__":
    answers = os.fdopen(os.dup(1), "w")
    os.dup2(2, 1)  # Whatever a case prints must not get between the answers.
    runner = CaseRunner(1, replays="some")
    for name in map(str.strip, sys.stdin):
        (result,) = runner.results([int(name) if name.isdigit() else read_story(name, "faults")])
        print(json.dumps(result), file=answers, flush=True)
