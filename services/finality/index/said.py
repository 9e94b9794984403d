"""The name under which `features/kubernetes` imports `Run`."""

from finality.index.runs import Run as Said

__all__ = ["Said"]
