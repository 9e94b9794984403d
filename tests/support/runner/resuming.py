"""A pytest plugin with which the release check continues an interrupted or failed run. CI does not load it.

With `--resume FILE`, pytest appends each test that passes to the file, and leaves out those that it already lists.
It appends each failure to the file with the suffix `.failures`, because pytest shows them only after the last test.
"""

from __future__ import annotations

from pathlib import Path

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add `--resume`."""
    parser.addoption("--resume", type=Path, required=True, help="The file that lists the tests that have passed.")


def pytest_configure(config: pytest.Config) -> None:
    """Record in the main process only, which receives the reports of all workers."""
    if not hasattr(config, "workerinput"):
        config.pluginmanager.register(PassRecorder(config.getoption("resume")))


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Leave out the tests that have passed. Those with a module fixture may build on each other, and run together."""
    file = config.getoption("resume")
    passed = set(file.read_text("utf-8").splitlines()) if file.exists() else set()
    unfinished = {item.path for item in items if item.nodeid not in passed and _has_module_fixture(item)}
    done = {item for item in items if item.nodeid in passed}
    done -= {item for item in done if item.path in unfinished and _has_module_fixture(item)}
    config.hook.pytest_deselected(items=list(done))
    items[:] = [item for item in items if item not in done]


def _has_module_fixture(item: pytest.Item) -> bool:
    return any(found[-1].scope == "module" for found in item._fixtureinfo.name2fixturedefs.values())


class PassRecorder:
    """Records a test when its teardown has passed too, because a service can crash while it stops."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._passed: set[str] = set()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Append a pass at once, so that it survives an interruption. A failure withdraws an earlier pass."""
        if report.failed:
            with self._file.with_suffix(".failures").open("a", encoding="utf-8") as file:
                file.write(f"== {report.nodeid} ({report.when})\n{report.longreprtext}\n")
        if report.when == "call" and report.passed:
            self._passed.add(report.nodeid)
        elif report.when == "teardown" and report.passed and report.nodeid in self._passed:
            with self._file.open("a", encoding="utf-8") as file:
                file.write(f"{report.nodeid}\n")
        elif report.failed and self._file.exists():
            lines = self._file.read_text("utf-8").splitlines()
            self._file.write_text("".join(f"{line}\n" for line in lines if line != report.nodeid), "utf-8")
