"""Slips that somebody could make in the product's own files, and how many seeds it takes to notice each.

A mutant is one text replaced in a copy of the package; the copy's own simulator then runs seeds until one breaks.
Run `python tests/simulation/mutants.py [words of a name]` for the table.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

PACKAGE = Path(__file__).resolve().parents[2] / "services" / "finality"
CORPUS = Path(__file__).with_name("corpus.ndjson")
MAX_SEEDS = 2000


class Mutant(NamedTuple):
    """file: below the package. right, wrong: the text there, once, and what stands in its place. faults: kinds that
    bring it to light. needs_corpus: no seed draws what it takes, but the corpus has it."""

    name: str
    file: str
    right: str
    wrong: str
    faults: str = "all"
    needs_corpus: bool = False


class Caught(NamedTuple):
    """The first seed that broke, and what it found. seed -1: none did."""

    seed: int
    finding: str


FOLD = "core/jobs/fold.py"
SEAT = "workers/reconciler/leader.py"
LOOP = "workers/reconciler/loop.py"
INGEST = "workers/ingest/loop.py"
LINK = "core/sink_buffer.py"
MAPPER = "workers/ingest/map_batch.py"
COPIER = "workers/copier/loop.py"
FLUSHER = "workers/reconciler/flusher.py"
WRITER = "workers/reconciler/write_ticks_and_commands.py"
BALLOTS = "core/quorum/votes.py"
REPLICA = "core/quorum/replica.py"
SUCCESSION = "workers/reconciler/failover.py"
VOTING = "workers/reconciler/voting.py"
AGEING = (
    Mutant(
        "a recreated source topic keeps its old id", INGEST, "            self._restart_recreated()\n", "", "recreate"
    ),
    Mutant(
        "the state is not saved at shutdown",
        LOOP,
        "while not self._last_save.is_done(",
        "while False and not self._last_save.is_done(",
        "long-stop",
    ),
    Mutant(
        "a saved state needs its own input record",
        "core/quorum/check_saved_state.py",
        "return marker.offset + 1 == first",
        "return False",
        "long-stop",
    ),
    Mutant(
        "a job without a time blocks forgetting",
        "core/jobs/ageing/eviction.py",
        "if len(gone) >= over and (finished is None or",
        "if len(gone) >= over and (date == NO_TIME or finished is None or",
        "absurd-times,long-stop",
    ),
    Mutant(
        "log time catches up a minute per tick",
        WRITER,
        "self._contents.tick(state, at, ",
        "self._contents.tick(state, min(at, state.log_time + 60 * 10**9) if state.log_time else at, ",
        "long-stop",
    ),
)
MUTANTS = (
    *AGEING,
    Mutant("repeats are taken again", FOLD, "known is not None and at <= known", "False", "hole,crash"),
    Mutant(
        "repeats in a pack are taken again",
        FOLD,
        "first.at > known and (first.before is",
        "(first.before is",
        "hole,crash",
    ),
    Mutant("a gap in the source is not noticed", FOLD, "(known is None or before > known)", "False", "hole"),
    Mutant(
        "offsets are committed before the flush",
        INGEST,
        "if self._hand_over() and self._is_acknowledged():",
        "if self._hand_over():",
        "hole,crash",
    ),
    Mutant("a delivery error is overlooked", INGEST, "if report.error:", "if False:", "hole"),
    Mutant(
        "the committed offset is one too high",
        INGEST,
        "{place: self._sessions[place].next_offset for",
        "{place: self._sessions[place].next_offset + 1 for",
        "crash,hole",
    ),
    Mutant(
        "a record names no predecessor",
        MAPPER,
        "at, session.before.get(target), session.base",
        "at, None, session.base",
        "hole",
    ),
    Mutant(
        "a tick from the leader's clock alone",
        WRITER,
        "at = place.clocks.checked.read(at, reference, state.log_time, now)",
        "at = self._ports.clock.wall_ns()",
        "skew",
    ),
    Mutant("log time follows the fastest clock", BALLOTS, "return found[quorum - 1]", "return found[0]", "skew"),
    Mutant("votes for other values are counted", BALLOTS, "if vote.fact == fact)", "if True)", "liar"),
    Mutant(
        "a lost append is waited for without end",
        SEAT,
        "return bool(flight.error) or (flight.offset < 0 and is_overdue)",
        "return False",
        "split-kafka",
    ),
    Mutant("a doubt never ends", SEAT, "self._feed.stood_at_end_of(self._doubt_since)", "False", "split-kafka"),
    Mutant(
        "a block runs on behind a control entry",
        "core/quorum/block_boundary.py",
        'if row.kind == "control" and not shares_block(row.entry, fold):',
        "if False:",
        "pause,split-redis",
    ),
    Mutant(
        "who is behind forgets to compare", REPLICA, "        if self._ahead:\n            self._compare_ahead()\n", ""
    ),
    Mutant("the tail of a target is written again", LINK, "records[0].place > place", "records[0].place >= place"),
    Mutant(
        "a batch in doubt is forgotten",
        LINK,
        "                self._waiting.extendleft(reversed(self._under_way))\n",
        "",
    ),
    Mutant(
        "a batch in doubt comes back in the wrong order",
        LINK,
        "self._waiting.extendleft(reversed(self._under_way))",
        "self._close_group()\n                self._waiting.extend(self._under_way)",
    ),
    Mutant(
        "bytes of a letter are asked for that lies there",
        "workers/projector.py",
        "        if link.tail >= 0:\n            self._fill(",
        "        if True:\n            self._fill(",
        "retention,crash",
    ),
    Mutant(
        "finished jobs leave no horizon",
        "core/jobs/ageing/eviction.py",
        "date == NO_TIME or date > finished + _DAY",
        "True",
    ),
    Mutant(
        "a deadline begins at the old log time",
        "core/jobs/timers.py",
        "        if self.ticks:\n",
        "        if False:\n",
    ),
    Mutant(
        "the log is copied ahead of its input",
        COPIER,
        "while self.held and self.held[0][0] <= place:",
        "while self.held:",
    ),
    Mutant(
        "state is flushed before its block was read back",
        FLUSHER,
        "self._marker.block_offset >= 0 and ",
        "",
        "crash",
    ),
    Mutant(
        "a flush leaves out what is gone",
        FLUSHER,
        "            yield Out(marker.position, key.encode(), None, ())\n            continue\n",
        "            continue\n",
        "crash",
    ),
    Mutant("a log is not passed on", "core/log/accept_blocks.py", 'control.op == "epoch" and tip.fold > 1', "False"),
    Mutant(
        "ingest begins before its site leads everywhere",
        INGEST,
        "(not log.is_forced or is_open(log.last[0]))",
        "True",
        needs_corpus=True,
    ),
    Mutant(
        "a standby does not order itself to lead", SUCCESSION, "        return order\n", "        return None\n", "none"
    ),
    Mutant("the last leader does not open the new epoch", SEAT, "if proof is None and tip.term", "if tip.term", "none"),
    Mutant("a site that was replaced goes on", VOTING, "elsewhere.epoch > replica.input.epoch", "False", "none"),
)


def hunt(mutant: Mutant, seeds: int = MAX_SEEDS, processes: int = 0) -> Caught:
    """Run seeds on a copy of the package that has the slip, until one breaks."""
    with tempfile.TemporaryDirectory() as folder:
        copy = Path(folder) / "finality"
        shutil.copytree(PACKAGE, copy)  # With its bytecode, so that Python compiles only the changed file.
        file = copy / mutant.file
        text = file.read_text("utf-8")
        assert text.count(mutant.right) == 1, (
            f"{mutant.name}: {mutant.file} holds {text.count(mutant.right)} such places"
        )
        file.write_text(text.replace(mutant.right, mutant.wrong), "utf-8")
        words = [
            sys.executable,
            "-m",
            "finality",
            "simulate",
            "--json",
            "--until-broken",
            "--seeds",
            "1" if mutant.needs_corpus else str(seeds),
            "--faults",
            mutant.faults,
        ]
        if mutant.needs_corpus:  # a copy, since what breaks is added to it
            words += ["--corpus", shutil.copy(CORPUS, folder)]
        environment = {**os.environ, "PYTHONPATH": folder, "FINALITY_FAST": "off"}  # The bugs are in Python.
        done = subprocess.run(
            [*words, "--processes", str(processes)], env=environment, capture_output=True, check=False
        )
        assert done.returncode in (0, 1), done.stderr.decode()[-2000:]
        failed = json.loads(done.stdout)["failed"]
    return Caught(failed[0]["seed"], failed[0]["findings"][0]) if failed else Caught(-1, "")


def main(words: str) -> int:
    """Print the table; 1 when one was not caught."""
    missed = 0
    for mutant in MUTANTS:
        if words in mutant.name:
            caught = hunt(mutant)
            missed += caught.seed < 0
            print(f"{mutant.name:52} {caught.seed:5}  {caught.finding[:110]}", flush=True)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main(" ".join(sys.argv[1:])))
