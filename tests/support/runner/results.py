"""A pytest plugin that writes down which tests have not passed, so that the runner can retry them by name.

With `--results FILE`, the main pytest process appends one JSON line for each event. The file is therefore complete up
to the last moment, even when the runner kills pytest after a timeout.
"""

from __future__ import annotations

import json
from collections.abc import Generator, Sequence
from pathlib import Path

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add `--results`."""
    parser.addoption("--results", type=Path, help="Append the collected, failed and finished tests to this file.")


def pytest_configure(config: pytest.Config) -> None:
    """Record in the main process only, which receives the reports of all workers."""
    if config.getoption("results") and not hasattr(config, "workerinput"):
        config.pluginmanager.register(Recorder(config.getoption("results")))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """A test with a module fixture may depend on the tests before it, so its retry runs the whole file."""
    report = yield
    definitions = getattr(getattr(item, "_fixtureinfo", None), "name2fixturedefs", {})
    shares_state = any(found[-1].scope == "module" for found in definitions.values())
    report.retry_as = item.nodeid.partition("::")[0] if shares_state else item.nodeid
    return report


class Recorder:
    """The hooks that write the file."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        """Record the tests of a run without workers."""
        self._write(collected=[item.nodeid for item in session.items])

    @pytest.hookimpl(optionalhook=True)
    def pytest_xdist_node_collection_finished(self, ids: Sequence[str]) -> None:
        """Record the tests that a worker collected."""
        self._write(collected=list(ids))

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        """Record a file that cannot be collected."""
        if report.failed:
            self._write(uncollectable=report.nodeid)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Record a failure in any phase, and the end of each test."""
        if report.failed:
            self._write(failed=report.nodeid, retry_as=getattr(report, "retry_as", report.nodeid))
        for crash in getattr(report, "crashes", ()):
            self._write(crash=f"{report.nodeid}: {crash}")
        if report.when == "call" and report.passed:
            self._write(passed=report.nodeid)
        if report.skipped and not hasattr(report, "wasxfail"):
            self._write(skipped=report.nodeid)
        if report.when == "teardown":
            self._write(finished=report.nodeid)

    def _write(self, **event: object) -> None:
        with self._path.open("a", encoding="utf-8") as file:
            file.write(json.dumps(event) + "\n")


def _events(path: Path) -> list[dict]:
    """The complete lines. pytest may be in the middle of writing the last one."""
    return [json.loads(line) for line in path.read_text("utf-8").split("\n")[:-1]] if path.exists() else []


def recorded(path: Path, kind: str) -> list:
    """The values of one kind of event, such as `crash` or `passed`."""
    return [event[kind] for event in _events(path) if kind in event]


def not_passed(path: Path) -> dict[str, str]:
    """The tests that failed or never finished, each with the argument that makes pytest retry it.

    The result is empty after a collection error, because no retry can make up for tests that were never collected.
    """
    events = _events(path)
    if any("uncollectable" in event for event in events):
        return {}
    finished = {event["finished"] for event in events if "finished" in event}
    unfinished = {test: test for event in events for test in event.get("collected", ()) if test not in finished}
    return unfinished | {event["failed"]: event["retry_as"] for event in events if "failed" in event}
