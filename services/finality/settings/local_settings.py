"""Chooses the configuration file of `finality serve --local`, and records that choice for other commands."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path

from finality.core.errors import UsageError
from finality.settings import CONFIG_VARIABLE, Context, folder_context, local_context
from finality.settings.local_server import Recorder
from finality.settings.local_toml_file import FOLDER_FILE, IgnoredFile

# A placeholder until the stack has its ports.
_STAND_IN = '[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:9092"}\n'
_IN_USE = f"using the settings in {FOLDER_FILE}"
_ABSENT = f"there is no {FOLDER_FILE} in this folder, so the default settings apply until one appears"


class LocalSettings:
    """Loads the settings of `finality serve --local` from the named file, or from `finality.toml` in this folder.

    The file is chosen at the start and for each reload. `report` is called with a message, and whether it is a warning,
    whenever the choice of the file changes.
    """

    def __init__(self, config: str | None, report: Callable[[str, bool], None]) -> None:
        self.report = report
        self._named = config or os.environ.get(CONFIG_VARIABLE, "")
        self._stack = _STAND_IN
        self._recorder: Recorder | None = None
        self._reported = ""

    def attach(self, stack: str, recorder: Recorder) -> None:
        """From now on, use the sites in the TOML text `stack`, and record the file for other commands."""
        self._stack = stack
        self._recorder = recorder
        is_file = bool(self._named) and Path(self._named).is_file()  # A pipe can be read only once.
        recorder.update(config=self._named if is_file else "", is_named=bool(self._named))

    def load(self) -> Context:
        """Read the settings. Raises `UsageError`, after which a running server keeps its last good settings."""
        if self._named:
            return local_context(self._named, self._stack)
        try:
            context = self._load_folder_file()
        except UsageError as error:
            self._record(problem=str(error))
            raise
        problem = "" if self._reported in (_IN_USE, _ABSENT) else self._reported
        self._record(config=str(FOLDER_FILE) if self._reported == _IN_USE else "", problem=problem)
        return context

    def record_url(self, url: str, owner_token: str = "") -> None:
        """Record the API's URL, and any token that the owner needs for it, for other commands."""
        self._record(url=url, owner_token=owner_token)

    def record_reload_error(self, error: str) -> None:
        """Record why the server has not applied its file, or "" once it has."""
        self._record(reload_error=error)

    def _record(self, **fields: str) -> None:
        if self._recorder is not None:
            self._recorder.update(**fields)

    def _load_folder_file(self) -> Context:
        try:
            context, exists = folder_context(self._stack)
        except IgnoredFile as error:
            if self._reported == _IN_USE:  # The default settings would silently drop the receivers.
                raise
            self._report_once(str(error), is_warning=True)
            return folder_context(self._stack, ignore_file=True)[0]
        self._report_once(_IN_USE if exists else _ABSENT, is_warning=False)
        return context

    def _report_once(self, line: str, is_warning: bool) -> None:
        if line != self._reported:
            self._reported = line
            self.report(line, is_warning)
