"""Runs simulations in a subprocess, because a process cannot use the product again after a day or a story."""

import json
import os
import re
import subprocess
import sys

from support.tree import ROOT


def variables():
    paths = filter(None, (str(ROOT / "tests"), os.environ.get("PYTHONPATH")))
    return os.environ | {"PYTHONPATH": os.pathsep.join(paths), "PYTHONHASHSEED": "0"}


def python(*arguments):
    return subprocess.run([sys.executable, *map(str, arguments)], env=variables(), capture_output=True, check=False)


def assert_no_violations(*results):
    stories = [one["story"] for result in results for one in result["violations"]]
    assert not stories, "\n\n".join(stories)


def play(folder, *arguments):
    """Return the results of `make promises` with these options."""
    file = folder / "results.json"
    file.unlink(missing_ok=True)
    done = python("-m", "promises.run", "--shrink", 0, "--json", file, *arguments)
    assert file.exists(), done.stderr.decode()
    results = json.loads(file.read_text())
    assert done.returncode == any(result["violations"] for result in results)
    assert re.fullmatch(rb"\d+ runs, \d+ true misses, violations:( P\d=\d+){9}", done.stdout.splitlines()[-1])
    return results


def play_scenes(*arguments):
    """Return the incorrect views of each case in `promises.scenes`."""
    done = python("-m", "promises.scenes", *arguments)
    assert done.stdout, done.stderr.decode()
    return json.loads(done.stdout)
