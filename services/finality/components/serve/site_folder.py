"""Notices that the folder of a running local site was deleted or moved.

Kafka keeps writing to its open files, and acknowledges records that nobody can read after its next start.
"""

from __future__ import annotations

import os
import weakref
from pathlib import Path

from finality.components.serve.disk_space import check_disk
from finality.core.alerts import FOLDER_GONE
from finality.core.errors import DependencyError
from finality.runtime.failure_alerts import Failures


class SiteFolder:
    """The folder in which a local site's servers keep their data. `home` is that of their stack."""

    def __init__(self, home: Path) -> None:
        self._top = home.parents[1]
        self._home = home
        # An open folder keeps its inode, so that a new one of the same name cannot be mistaken for it.
        self._descriptor = os.open(self._home, os.O_RDONLY)
        weakref.finalize(self, os.close, self._descriptor)

    @property
    def is_present(self) -> bool:
        """Whether the folder is still in its place."""
        try:
            return os.path.samestat(self._home.stat(), os.fstat(self._descriptor))
        except FileNotFoundError, NotADirectoryError:
            return False

    def require_present(self) -> None:
        """Raise `DependencyError` if the folder has gone."""
        if not self.is_present:
            raise DependencyError(f"{self._top} was deleted or moved, so reports cannot be stored")

    def check(self, failures: Failures) -> None:
        """Open or end the system alerts about the folder and its disk."""
        if self.is_present:
            failures.resolve(FOLDER_GONE, str(self._top))
            check_disk(self._top, failures)
            return
        text = (
            f"{self._top} was deleted or moved, so reports are refused; move it back, or stop Finality and run "
            "'finality restore' with your backup"
        )
        failures.report(FOLDER_GONE, str(self._top), text)
