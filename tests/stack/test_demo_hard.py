"""The demo where things are against it: an event is missing, the home cannot be written, there is no network, the
folder has a blank in its name, another demo runs beside it, somebody presses Ctrl-C."""

from __future__ import annotations

import gzip
import json
import os
import random
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from finality.lab.demo import packaged
from finality.lab.stack import stop_stack
from finality.lab.stack.server_process import recorded
from support.servers.stack_case import alive, warm_cache
from support.waiting import until

LIMIT_S = 900
DEMO = [sys.executable, "-m", "finality", "demo", "--no-drill"]
NO_NETWORK = dict.fromkeys(("HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY"), "http://127.0.0.1:1")


def started(folder: Path, *words: object, **changes: str) -> subprocess.Popen[str]:
    """A demo in a folder, without a terminal."""
    clean = {name: value for name, value in os.environ.items() if not name.startswith("FINALITY_")}
    return subprocess.Popen(
        [*DEMO, *map(str, words)],
        cwd=folder,
        env={**clean, **NO_NETWORK, **changes},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    )


def one_event_short(folder: Path) -> Path:
    """The sample without the event that ends one job."""
    rows = gzip.decompress(packaged("borg-jobs.csv.gz").read_bytes()).splitlines(keepends=True)
    ending = next(place for place, row in enumerate(rows) if row.split(b",")[3] == b"4")
    short = folder / "short.csv.gz"
    short.write_bytes(gzip.compress(b"".join(rows[:ending] + rows[ending + 1 :])))
    return short


@pytest.mark.release
def test_concurrent_demos_are_isolated_and_a_missing_event_fails_one(tmp_path: Path) -> None:
    folder = tmp_path / "my projects"
    (folder / ".finality").mkdir(parents=True)
    (folder / ".finality" / "cache").symlink_to(warm_cache())  # looked at when the home cannot be written
    homeless = {"HOME": "/dev/null/home", "XDG_CACHE_HOME": ""}
    whole = started(folder, "--keep", "--json", "figures.json", **homeless)
    lacking = started(folder, "--data", one_event_short(tmp_path), "--json", "short.json", **homeless)
    try:
        out, err = whole.communicate(timeout=LIMIT_S)
        assert whole.returncode == 0, out + err
        assert json.loads((folder / "figures.json").read_text())["truth_ok"] is True
        ends_what_was_kept(folder, out)

        out, err = lacking.communicate(timeout=LIMIT_S)
        assert lacking.returncode == 1, out + err
        assert err.splitlines()[-1].startswith(
            "finality: the outcomes of 1 job differ from the known results; the first is "
        ), err
        figures = json.loads((folder / "short.json").read_text())
        assert (figures["truth_ok"], figures["events_in"], figures["verify"]["ok"]) == (False, 158_119, True)
        assert list((folder / ".finality" / "demo").iterdir()) == []
    finally:
        for process in (whole, lacking):
            process.kill()
            process.wait()
        for home in (folder / ".finality").glob("*/demo-*/"):
            stop_stack(home, delete=True)


def ends_what_was_kept(folder: Path, out: str) -> None:
    """With the very command that the demo has printed."""
    (home,) = (folder / ".finality" / "stack").glob("demo-*/")
    running = [process.pid for process in recorded(home) if process.pid is not None]
    assert len(running) == 5  # a broker, Redis, two services and the example site
    words = out.splitlines()[-1]
    assert words.endswith(f"stack down --name {home.name} --delete")
    subprocess.run(["sh", "-c", words], cwd=folder, check=True, capture_output=True)
    assert [pid for pid in running if alive(pid)] == []
    assert not home.exists()


def interrupted_at(folder: Path, line: str, number: signal.Signals) -> None:
    """Start a demo, send it a signal when it has said a line, and see that nothing is left."""
    demo = started(folder)
    assert demo.stderr is not None
    try:
        said = ""
        while line not in said:
            fresh = demo.stderr.readline()
            assert fresh, said
            said += fresh
        (home,) = (folder / ".finality" / "demo").glob("demo-*/")
        running = [process.pid for process in recorded(home) if process.pid is not None]
        os.killpg(demo.pid, number)
        _, rest = demo.communicate(timeout=LIMIT_S)
        assert demo.returncode == (-9 if number == signal.SIGKILL else 130), said + rest
        assert "Traceback" not in rest
        until(lambda: not home.exists(), f"the end of {home}")  # after SIGKILL its guard cleans up
        assert [pid for pid in running if alive(pid)] == []
    finally:
        demo.kill()
        demo.wait()


@pytest.mark.parametrize(
    ("line", "number"),
    [("starting 1 broker", signal.SIGINT), ("every partition has processed", signal.SIGKILL)],
)
def test_termination_by_signal_leaves_nothing_behind(line: str, number: signal.Signals, tmp_path: Path) -> None:
    interrupted_at(tmp_path, line, number)


@pytest.mark.release
@pytest.mark.parametrize("seed", range(8))
def test_ctrl_c_at_any_moment_leaves_nothing_behind(seed: int, tmp_path: Path) -> None:
    chance = random.Random(seed)
    demo = started(tmp_path)
    try:
        try:
            demo.communicate(timeout=chance.uniform(0.1, 45))
        except subprocess.TimeoutExpired:
            os.killpg(demo.pid, signal.SIGINT)
        out, err = demo.communicate(timeout=LIMIT_S)
        assert demo.returncode in (0, 130), out + err
        assert "Traceback" not in err, err
        assert list((tmp_path / ".finality" / "demo").glob("demo-*/")) == []
    finally:
        demo.kill()
        demo.wait()
