"""A pytest plugin that fails the test during which a service crashed, unless the marker `provokes_crash` allows it.

A crash also fails the whole run, even if the test's retry passes.
"""

from __future__ import annotations

import re
import tempfile
from collections.abc import Generator
from typing import IO

import pytest

from support.crashes.watch import WATCH

REPORT = pytest.StashKey[IO[bytes]]()


def pytest_configure(config: pytest.Config) -> None:
    """Install the crash watcher."""
    config.addinivalue_line("markers", "provokes_crash(pattern): crashes that match this expression are intended")
    report = config.stash[REPORT] = tempfile.NamedTemporaryFile(prefix="finality-crashes-")  # noqa: SIM115
    config.add_cleanup(report.close)
    WATCH.install(report.name)
    config.pluginmanager.register(CrashSummary())


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Check for crashes after the teardown, because a service can also crash while it stops."""
    report = yield
    if report.when == "teardown":
        WATCH.check()
        intended = [mark.args[0] for mark in item.iter_markers("provokes_crash")]
        lines = dict.fromkeys(item.config.stash[REPORT].read().decode().split("\n")[:-1])
        report.crashes = [line for line in lines if not any(re.search(pattern, line) for pattern in intended)][:10]
        if report.crashes:
            report.longrepr = "\n".join(["A service crashed:", *report.crashes, report.longreprtext])
            report.outcome = "failed"
    return report


class CrashSummary:
    """Collects the crashes of all attempts. The main process also receives the reports of its workers."""

    def __init__(self) -> None:
        self._crashes: list[str] = []

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Note the crashes of one attempt."""
        self._crashes += [f"{report.nodeid}: {crash}" for crash in getattr(report, "crashes", ())]

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        """Fail the run."""
        if self._crashes and session.exitstatus == pytest.ExitCode.OK:
            session.exitstatus = pytest.ExitCode.TESTS_FAILED

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """Name each crash."""
        if self._crashes:
            terminalreporter.section("Crashes, which fail the run even if the retry passed", red=True)
            terminalreporter.write_line("\n".join(self._crashes))
