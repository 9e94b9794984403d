"""A year of slots agrees with each scheduler's own code, in zones whose clocks change twice."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from datetime import UTC, datetime
from hashlib import sha256
from itertools import takewhile
from pathlib import Path
from random import Random
from zoneinfo import ZoneInfo

import pytest
from croniter import CroniterBadCronError, CroniterBadDateError, croniter
from jgo.config import GlobalSettings
from jgo.maven import MavenContext

from finality.core.contracts.document import Expect
from finality.core.contracts.normalize_schedule import MACROS
from finality.features.schedules.validation_and_slots import fault_of, slots
from support.engine.installing import install_packages
from support.systems.drawn_schedules import ZONES, calendar_event, cron_line

HERE = Path(__file__).parent
START, END = (int(datetime(year, 1, 1, tzinfo=UTC).timestamp()) for year in (2026, 2027))
COUNT = 200
JARS = {
    "org.quartz-scheduler:quartz:2.3.2": "639c6a675bc472e1568df9d8c954ff702da6f83ed27da0ff9a7bd12ed73b8bf0",
    "org.springframework:spring-context:6.2.1": "226617237451b420f5742517d1aaa27fb20bb3dbe23db6fb5ea1570bf97ce162",
    "org.springframework:spring-core:6.2.1": "67f0e17811dc8d5d6c3aed5540afaee02c83e3a8b3f9abbc510d4d95db5cc226",
}


def program(name, package):
    if not shutil.which(name):
        install_packages([package])
    return name


def output(*words, lines="", folder=HERE, zone="UTC"):
    variables = {**os.environ, "TZ": zone, "LC_ALL": "C"}
    done = subprocess.run(
        words, input=lines, cwd=folder, env=variables, capture_output=True, text=True, timeout=600, check=False
    )
    if "Infinite loop in calendar calculation" in done.stderr:  # systemd gives up at some clock changes.
        return None
    assert done.returncode == 0, done.stderr[-2000:]
    return done.stdout


def ours(expect):
    """The year's slots in seconds, or None if the line is rejected."""
    field, reason, _ = fault_of(expect)
    if field and "never occurs" not in reason:
        return None
    return list(takewhile(lambda at: at < END, (slot // 10**9 for slot in slots(expect, START * 10**9))))


def drawn(dialect, more=(), count=COUNT):
    dice = Random(dialect)
    lines = [*more, *(cron_line(dice, dialect) for _ in range(count))]
    return [Expect(line, dice.choice(ZONES), dialect=dialect) for line in lines]


def answers(expects, *words, folder=HERE):
    lines = "".join(f"{START}\t{END}\t{expect.zone}\t{expect.cron}\n" for expect in expects)
    rows = output(*words, lines=lines, folder=folder).splitlines()
    return [None if row == "invalid" else [int(word) for word in row.split()] for row in rows]


def compare(expects, theirs):
    differences = []
    for expect, right in zip(expects, theirs, strict=True):
        found = ours(expect)
        if found != right:
            odd = [] if None in (found, right) else sorted({*found} ^ {*right})
            shown = [f"{'+-'[at in right]}{datetime.fromtimestamp(at, ZoneInfo(expect.zone))}" for at in odd[:3]]
            differences.append(
                f"{expect.cron or expect.on_calendar} in {expect.zone}: {len(odd)} {shown or found is None}"
            )
    assert not differences, "\n".join(differences)
    assert sum(len(times or ()) for times in theirs) > 200 * len(expects)


def test_slots_match_the_kubernetes_cron_parser():
    rejected = ("0 5 * * 7", "0 5 L * *", "0 22-2 * * *", "0 0 5 * * *", "0 5 * * 1#2", "*/0 5 * * *")
    expects = drawn("kubernetes", [*MACROS, *rejected, "0 0 */2 * 3", "*/10 * * * *"])
    compare(expects, answers(expects, program("go", "golang-go"), "run", ".", folder=HERE / "robfig"))


def croniter_times(expect):
    found = []
    try:
        times = croniter(expect.cron, datetime.fromtimestamp(START, ZoneInfo(expect.zone)))
        while (at := int(times.get_next(float))) < END:
            found.append(at)
    except CroniterBadCronError:
        return None
    except CroniterBadDateError:
        pass
    return found


def test_slots_match_croniter():
    expects = drawn(
        "croniter", [*MACROS, "0 5 * * * 0", "0 5 */2 * 1", "0 5-5 * * *", "0 5 * * 0-7", "0 24 * * *"], 100
    )
    compare(expects, [croniter_times(expect) for expect in expects])


def systemd_times(expect):
    count = len(ours(expect) or ()) + 1  # One more shows whether a last slot is missing.
    words = ("calendar", f"--base-time=@{START}", f"--iterations={count}", expect.on_calendar)
    text = output(program("systemd-analyze", "systemd"), *words, zone=expect.zone)
    if text is None:
        return None
    found = re.findall(r"\(in UTC\): \w+ ([-\d]+ [:\d]+) UTC", text)
    times = [datetime.fromisoformat(f"{time}Z").astimezone(ZoneInfo(expect.zone)) for time in found]
    if "~" in expect.on_calendar:  # For these lines, systemd may choose either occurrence of a repeated time.
        times = [time.replace(fold=0) for time in times]
    return [int(time.timestamp()) for time in times if time.timestamp() < END]


def test_slots_match_systemd_calendar_events():
    dice = Random(1)
    named = ["daily", "weekly", "monthly", "quarterly", "semiannually", "yearly", "Mon *-05~07/1", "*~1..5/3"]
    lines = [*named, *(calendar_event(dice) for _ in range(COUNT))]
    expects = [Expect(zone=dice.choice(ZONES), on_calendar=line) for line in lines]
    known = {expect: times for expect in expects if (times := systemd_times(expect)) is not None}
    assert len(known) > 0.95 * len(set(expects))
    compare(list(known), list(known.values()))


def jar(coordinates, digest):
    group, artifact, version = coordinates.split(":")
    mirrors = dict(GlobalSettings.load().repositories) or None
    context = MavenContext(repo_cache=Path(sys.prefix) / "servers" / "jars", remote_repos=mirrors, timeout=300)
    path = Path(context.project(group, artifact).at_version(version).artifact().resolve())
    assert sha256(path.read_bytes()).hexdigest() == digest, f"{path.name} is not the expected file"
    return str(path)


@pytest.mark.parametrize("dialect", ["quartz", "spring"])
def test_slots_match_the_java_schedulers(dialect):
    expects = drawn(dialect, ["0 0 5 1 * 2", "0 5 * * *", "0 0 5 ? * 0"])
    if dialect == "spring":
        # Spring has two defects: a fifth weekday spills into the next month, and these hours lose a day in March.
        expects = [expect for expect in expects if "#5" not in expect.cron and " 0,2 " not in expect.cron]
    program("javac", "default-jdk-headless")
    jars = os.pathsep.join(jar(*row) for row in JARS.items())
    compare(expects, answers(expects, "java", "-XX:TieredStopAtLevel=1", "-cp", jars, "Times.java", dialect))
