"""A host with one component, which is what `finality run` starts."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from finality.host.host import Host
from finality.host.runner import Policy, Runner
from finality.runtime.run_loop import Loop

__all__ = ["run_service"]


def run_service(build: Callable[[], Loop], bound: Mapping[str, str], http: str, wait_s: float, form: str) -> None:
    """Run one component until SIGTERM.

    bound: its labels in log lines and metrics. http: the address of the health endpoints, or "". wait_s: how long it
    waits for its dependencies at the start. form: the log format.
    """
    Host(form).run(Runner(bound, build, Policy(wait_s, is_main=True)), http)
