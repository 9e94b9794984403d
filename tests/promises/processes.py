"""Starts the check in another process for a test, because the product cannot be used after a day or a story."""

import json
import os
import re
import subprocess
import sys

from support.tree import ROOT


def python(*words):
    paths = filter(None, (str(ROOT / "tests"), os.environ.get("PYTHONPATH")))
    variables = os.environ | {"PYTHONPATH": os.pathsep.join(paths), "PYTHONHASHSEED": "0"}
    return subprocess.run([sys.executable, *map(str, words)], env=variables, capture_output=True, check=False)


def play(folder, *words):
    """The results of `make promises` with these options."""
    file = folder / "results.json"
    file.unlink(missing_ok=True)
    done = python("-m", "promises.run", "--shrink", 0, "--json", file, *words)
    assert file.exists(), done.stderr.decode()
    results = json.loads(file.read_text())
    assert done.returncode == any(result["violations"] for result in results)
    assert re.fullmatch(rb"\d+ runs, \d+ true misses, violations:( P\d=\d+){9}", done.stdout.splitlines()[-1])
    return results


def play_scenes(*words):
    """For each case of `promises.scenes`, what its views have said wrongly."""
    done = python("-m", "promises.scenes", *words)
    assert done.stdout, done.stderr.decode()
    return json.loads(done.stdout)
