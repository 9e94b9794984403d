"""Generated crontab lines run under real shells, as they are and as suggested, with jobs that succeed and fail."""

import os
import random
import re
import shutil
import subprocess
from typing import NamedTuple

import pytest

from finality.features.contracts.crontabs.suggest import suggest_from_crontab

# Each program records how it was called. A job exits with the code in the variable of its name.
RECORD = 'name=${0##*/}; printf "[%s]" "$name" "$PWD" "$MODE" "$@" >> "$OUT/$name.calls"\n'
JOB = RECORD + 'echo "out of $name"; echo "error of $name" >&2; eval "exit \\$$name"\n'
READER = RECORD + 'while IFS= read -r line; do echo "$line" >> "$OUT/$name.input"; done\n'
PROGRAMS = {
    **dict.fromkeys(("one", "two", "three"), JOB),
    "load": READER + 'exit "$load"\n',
    "logger": READER,
    "mail": READER,
    # Like a Python program, it exits with 1 when its reader has gone.
    "flood": RECORD + 'trap "" PIPE; [ "$flood" = 0 ] || exit "$flood"; seq 100000 2>/dev/null || exit 1\n',
    # It stands in for the wrapper, whose own tests show that it passes on input, output and the exit code.
    "finality": 'while [ "$1" != -- ]; do shift; done; shift; "$@"; code=$?; echo $code >> "$REPORT"; exit $code\n',
}
CODES = {"one": 3, "two": 4, "three": 5, "load": 6, "flood": 7}
ARGUMENTS = ("", "", " 'a | b; c'", ' "it\'s" é', " 50\\%", ' "$HOME" \\;', " $((7 \\% 4))", " a\\ b '#'")
REDIRECTIONS = ("", "", " 2>&1", " >/dev/null 2>&1", " >> $OUT/{job}.log", " 8>$OUT/{job}.lock")
PREFIXES = ("", "", "", "MODE=fast ", "nice ", "env MODE=x ")
BEFORE = ("", "", "", "cd / && ", "cd /; ", "export MODE=y; ", "[ -d / ] && ", "test -d /none && ", "[ -d /none ] || ")
PIPES = ("", "", "", " | logger -t x", " | tee -a $OUT/tee", " | grep none", " | grep -v none | mail x", " | load")
AFTER = ("", "", "", " || true", ' || echo "failed: $?"', "; echo $?", " && echo ok", " &", "; exit 0", " # it's; fine")
# The exit code cannot be kept in these, so a warning is allowed.
HARD = (
    "flood | head -1",
    "cd / && flood 2>&1 | grep -q 1 && one",
    "flood | tee /dev/null | sed 1q; two",
    "for x in a b; do one $x; done; true",
    "if one; then two; fi",
    "sh -c 'one | logger'",
    'echo "$(one)" | mail x',
    "! one",
    "exec one | logger",
    "eval 'one; true'",
)
PLAIN = (
    "one &>/dev/null",
    "cd / && one &>>$OUT/log",
    "set -e; one | logger; two; three",
    "cd / && exec one",
    "exec >$OUT/log 2>&1; one; two",
    'out=$(one 2>&1) || echo "$out"',
    "one & two >/dev/null 2>&1; wait",
    "one || exit 0; two",
    "yes | head -2 | load",
    "load%first%second",
    "load | logger; one%first",
    "(one; two) 2>&1 | grep none",
)


def generated(dice):
    """Concurrent commands would make the order of the output random, so only the last list goes to the background."""
    pipes = dice.sample(PIPES, 3)
    steps = []
    for job, pipe in zip(("one", "two", "three")[: dice.choice((1, 1, 2, 3))], pipes, strict=False):
        redirection = dice.choice(REDIRECTIONS).format(job=job)
        steps += [dice.choice(PREFIXES) + job + dice.choice(ARGUMENTS) + redirection + pipe]
        steps += [dice.choice((" && ", "; ", " || "))]
    line = "".join(steps[:-1])
    if dice.random() < 0.25:
        line = dice.choice(("({})", "{{ {}; }}")).format(line) + dice.choice(("", " 2>&1 | tee $OUT/group"))
    return dice.choice(BEFORE) + line + dice.choice(AFTER)


class Result(NamedTuple):
    output: tuple
    files: dict
    reports: list


def run_as_cron(command, shell, folder, failing):
    code, *given = (part.replace("\\%", "%") for part in re.split(r"(?<!\\)%", command))
    out = folder / "out"
    shutil.rmtree(out, ignore_errors=True)
    out.mkdir()
    report = folder / "report"
    report.write_text("")
    variables = {name: str(number if name in failing else 0) for name, number in CODES.items()}
    variables |= {"PATH": f"{folder}/bin:/usr/bin:/bin", "OUT": str(out), "REPORT": str(report), "HOME": "/"}
    # Every process inherits this pipe, so its end shows that the background jobs have ended too.
    spares = [os.pipe() for _ in range(5)]
    reader, writer = spares[-1]
    done = subprocess.run(
        [shell, "-c", code],
        input="\n".join([*given, ""]),
        env=variables,
        cwd=folder,
        pass_fds=[writer],
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    os.close(writer)
    os.read(reader, 1)
    for number in {number for pair in spares for number in pair} - {writer}:
        os.close(number)
    files = {file.name: sorted(file.read_text().splitlines()) for file in out.iterdir()}
    output = (sorted(done.stdout.splitlines()), sorted(done.stderr.splitlines()))
    return Result(output, files, list(map(int, report.read_text().split())))


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "bin").mkdir()
    for name, text in PROGRAMS.items():
        (tmp_path / "bin" / name).write_text(f"#!/bin/sh\n{text}")
        (tmp_path / "bin" / name).chmod(0o700)
    return tmp_path


@pytest.mark.slow
@pytest.mark.parametrize("shell", ["/bin/sh", "/bin/bash"])
def test_a_wrapped_line_does_the_same_and_reports_a_failure_or_warns(folder, shell):
    dice = random.Random(shell)
    lines = [*HARD, *PLAIN, *(generated(dice) for _ in range(100))]
    (folder / "tab").write_text(f"SHELL={shell}\n" + "".join(f"0 3 * * * {line}\n" for line in lines))
    found = suggest_from_crontab(folder / "tab", "default", "UTC")
    failures = 0
    for line, suggestion in zip(lines, found.contracts, strict=True):
        (wrapped,) = re.findall(r"(?m)^#   0 3 \* \* \* (.*)", suggestion.text)
        has_warning = "WARNING" in suggestion.text
        assert has_warning == (line in HARD), line
        jobs = [name for name in CODES if name in line]
        for failing in ([], [dice.choice(jobs)]):
            before = run_as_cron(line, shell, folder, failing)
            after = run_as_cron(wrapped, shell, folder, failing)
            assert after.output == before.output, wrapped
            assert after.files == before.files, wrapped
            code = next((CODES[name] for name in failing if f"{name}.calls" in before.files), 0)
            if not has_warning or (not failing and line != "! one"):
                assert after.reports == [code], (wrapped, failing)
                failures += bool(code)
    assert failures > 70


def test_a_daemon_that_the_job_leaves_behind_does_not_keep_the_run_open(folder):
    os.mkfifo(folder / "stop")
    (folder / "bin" / "one").write_text("#!/bin/sh\ncat stop >/dev/null 2>&1 &\nexit 3\n")
    (folder / "tab").write_text("0 3 * * * cd . && one | tee log\n")
    text = suggest_from_crontab(folder / "tab", "default", "UTC").contracts[0].text
    words = ["/bin/sh", "-c", re.findall(r"(?m)^#   0 3 \* \* \* (.*)", text)[0]]
    variables = {"PATH": f"{folder}/bin:/usr/bin:/bin", "REPORT": "/dev/null"}
    try:
        done = subprocess.run(words, env=variables, cwd=folder, capture_output=True, timeout=30, check=False)
    finally:
        (folder / "stop").write_text("")
    assert done.returncode == 3


@pytest.mark.parametrize(
    ("line", "healthy", "failed", "comment"),
    [
        (". ./profile; one | logger", 0, 3, ""),
        ("{ . ./profile; one; } | logger && two", 0, 3, ""),
        (". ./profile && one | logger", 1, 1, ""),
        ("rm none 2>/dev/null; one | logger", 0, 3, ""),
        ("rm none; one", 0, 3, ""),
        ("one; rm none", 0, 3, ""),
        ("mkdir bin || true; one | logger", 0, 3, ""),
        ("(rm none) && one | logger", 1, 1, ""),
        ("rm none || exit 0; one | logger", 1, 1, ""),
        ("cd /none; one", 0, 3, "even if 'cd' fails"),
        ("cd /none; one | logger", 0, 3, "even if 'cd' fails"),
        ("one || one=0 one retry", 0, 0, "taken to be a second try"),
        ("one || (sleep 0; one=0 one) | logger", 0, 0, "taken to be a second try"),
        ("one || one", 0, 3, "taken to be a second try"),
        ("one sync || one=0 one alert", 0, 3, "CHECK: a failure before '||'"),
        ("[ -d /none ] && one", 0, 0, "add '|| exit 1'"),
        ("echo a | grep -q b && one | logger", 0, 0, "add '|| exit 1'"),
        ("[ -d /none ] && one || exit 1", 1, 1, ""),
        ("[ -d / ] && one || exit 1", 0, 3, ""),
    ],
)
def test_the_steps_around_a_job_count_only_if_it_depends_on_them(folder, line, healthy, failed, comment):
    (folder / "profile").write_text("[ -f /none ] && . /none\n")
    (folder / "tab").write_text(f"0 3 * * * {line}\n")
    (suggestion,) = suggest_from_crontab(folder / "tab", "default", "UTC").contracts
    (wrapped,) = re.findall(r"(?m)^#   0 3 \* \* \* (.*)", suggestion.text)
    assert suggestion.series == "one"
    assert [run_as_cron(wrapped, "/bin/sh", folder, failing).reports for failing in ([], ["one"])] == [
        [healthy],
        [failed],
    ]
    assert comment in suggestion.text if comment else "CHECK" not in suggestion.text
