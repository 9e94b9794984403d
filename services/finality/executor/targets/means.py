"""What a target's file works with: HTTP, programs, secrets, and the order's values."""

from __future__ import annotations

import os
import signal
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from finality.core.contracts.quantity import parse_duration
from finality.executor.action import Secret, Spec
from finality.executor.fill import fill, fill_address, fill_tree, values_of
from finality.executor.http_client import Http, Refused
from finality.executor.order import Order
from finality.outbound.route import Route
from finality.settings import ActionOptions

__all__ = ["Means", "Ran", "secret_text"]

_SHOWN = 300
_KEPT = ("HOME", "LANG", "LC_ALL", "PATH", "TZ", "USER")  # of the environment: a secret of the executor is nobody's
_LARGEST = 1_000_000


class Ran(NamedTuple):
    """How a program ended. code None: a rehearsal."""

    code: int | None
    text: str


def secret_text(secret: Secret | None) -> str:
    """The secret, "" for none. Raises `Refused`, which names the place and never the text."""
    if secret is None:
        return ""
    if secret.env is not None:
        found = os.environ.get(secret.env, "")
        if not found:
            raise Refused(f"the variable {secret.env} is not set for the executor")
        return found
    try:
        return Path(secret.file or "").read_text("utf-8").strip()
    except (OSError, UnicodeDecodeError) as error:
        raise Refused(f"the secret {secret.file} cannot be read: {getattr(error, 'strerror', None) or error}") from None


class Means:
    """told: what was done, as people read it. is_rehearsal: nothing is changed. is_again: the order may have been
    carried out before, by somebody who died then. is_rerun: a job that the target starts must carry the mark that
    docs/RERUNS.md specifies; mark: its usual form."""

    def __init__(
        self, options: ActionOptions, spec: Spec, order: Order, is_rehearsal: bool = False, is_again: bool = False
    ) -> None:
        self.order = order
        self.values = values_of(order)
        self.is_rehearsal = is_rehearsal
        self.is_again = is_again
        self.is_rerun = spec.rerun
        self.mark = f"finality-{order.id}"
        self.timeout_s = parse_duration(spec.timeout) / 1e9
        self._options = options
        self.told: list[str] = []

    def http(self, ca_file: str = "") -> Http:
        """A client for the target's requests."""
        route = Route(self._options.proxy, self._options.ca_file)
        http = Http(self._options.targets, self.timeout_s, self.is_rehearsal, ca_file, route)
        http.told = self.told
        return http

    def text(self, text: str) -> str:
        """With the values in it."""
        return fill(text, self.values)

    def part(self, text: str) -> str:
        """For an address: the values cannot leave their place in it."""
        return fill_address(text, self.values)

    def tree(self, tree: Any) -> Any:
        """A document with the values in it."""
        return fill_tree(tree, self.values)

    def bearer(self, secret: Secret | None) -> dict[str, str]:
        """The header that carries a token, none without one."""
        text = secret_text(secret)
        return {"Authorization": f"Bearer {text}"} if text else {}

    def look(self, words: Sequence[str]) -> Ran:
        """Run a program that changes nothing."""
        return self._run(words, "", {})

    def run(
        self, words: Sequence[str], folder: str = "", env: Mapping[str, Secret] | None = None, marks: Sequence[str] = ()
    ) -> Ran:
        """Run a program. marks: the environment variables that carry the mark of a rerun.

        Raises `Refused` for one that may not run, or ends with an error.
        """
        self.told.append(" ".join([repr(word) if " " in word or not word else word for word in words]))
        if self.is_rehearsal:
            self._require(words[0])
            return Ran(None, "not run")
        secrets = {name: secret_text(secret) for name, secret in (env or {}).items()}
        ran = self._run(words, folder, secrets | dict.fromkeys(marks if self.is_rerun else (), self.mark))
        if ran.code:
            raise Refused(f"exit code {ran.code}: {ran.text}")
        return ran

    def _require(self, program: str) -> None:
        if program not in self._options.commands:
            raise Refused(f"{program} may not run here: add it to actions.commands in the configuration")

    def _run(self, words: Sequence[str], folder: str, env: Mapping[str, str]) -> Ran:
        self._require(words[0])
        usual = {name: os.environ[name] for name in _KEPT if name in os.environ}
        try:
            process = subprocess.Popen(
                list(words),
                cwd=folder or None,
                env={**usual, "FINALITY_ORDER": self.order.id, "FINALITY_JOB": self.order.job, **env},
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        except (OSError, ValueError) as error:
            raise Refused(f"{words[0]} cannot be run: {getattr(error, 'strerror', None) or error}") from None
        try:
            output, _ = process.communicate(timeout=self.timeout_s)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            process.communicate()
            raise Refused(f"it took more than {self.timeout_s:g} s and was ended") from None
        return Ran(process.returncode, output[-_LARGEST:].decode("utf-8", "replace").strip()[-_SHOWN:])
