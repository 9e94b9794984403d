"""The execution context of a target: HTTP, local programs, secrets and the request's placeholder values."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from typing import Any, NamedTuple

from finality.core.errors import UsageError
from finality.features.actions.action_file import Secret, Spec
from finality.features.actions.action_request import Order
from finality.features.actions.http_client import Http, Refused
from finality.features.actions.placeholders import fill, fill_address, fill_tree, values_of
from finality.features.actions.same_work import is_rerun
from finality.features.actions.targets.program_end import wait_for_program
from finality.formats.text_files import read_text_file
from finality.outbound.proxy_and_tls import Route
from finality.settings import ActionOptions
from finality.settings.scrubbing import remember_secret, scrub

_SHOWN = 300
# The environment variables that programs inherit. The others may hold the executor's secrets.
_KEPT = ("HOME", "LANG", "LC_ALL", "PATH", "TZ", "USER")


class Ran(NamedTuple):
    """A program's exit code and output. `code` is None in a rehearsal."""

    code: int | None
    text: str

    @property
    def tail(self) -> str:
        """The end of the output, with secrets removed, for display."""
        return scrub(self.text)[-_SHOWN:]


class TimedOut(Refused):
    """A program was stopped because it exceeded the action's timeout."""


def secret_text(secret: Secret | None) -> str:
    """Return the value of a secret, or "" for None. Raises `Refused`, which gives its source but never its value."""
    if secret is None:
        return ""
    if secret.env is not None:
        found = os.environ.get(secret.env, "")
        if not found:
            raise Refused(f"the variable {secret.env} is not set for the executor")
        return remember_secret(found)
    try:
        return remember_secret(read_text_file(secret.file or "").strip())
    except OSError as error:
        raise Refused(f"the secret {secret.file} cannot be read: {error.strerror}") from None
    except UsageError as error:
        raise Refused(str(error)) from None


class ExecutionContext:
    """The context in which a target executes one request.

    `told` records what was done, in readable form. `is_rehearsal` means that nothing is changed. `is_again` means that
    an earlier attempt, such as one by a crashed executor, may have executed the request. `is_rerun` means that a job
    that the target starts must carry the mark that docs/monitor/RERUNS.md specifies, and `mark` is its usual form.
    `is_closing` returns whether the executor is shutting down, which must not wait for hours of work.
    """

    def __init__(
        self,
        options: ActionOptions,
        spec: Spec,
        order: Order,
        is_rehearsal: bool = False,
        is_again: bool = False,
        is_closing: Callable[[], bool] = lambda: False,
    ) -> None:
        self.order = order
        self.values = values_of(order)
        self.is_rehearsal = is_rehearsal
        self.is_again = is_again
        self.is_rerun = is_rerun(spec, order)
        self.mark = f"finality-{order.id}"
        self.timeout_s = spec.timeout_s
        self._options = options
        self._must_stop = is_closing if spec.runs_work else lambda: False
        self.told: list[str] = []

    def http(self, ca_file: str = "") -> Http:
        """A client for the target's requests."""
        route = Route(self._options.proxy, self._options.ca_file)
        http = Http(self._options.targets, self.timeout_s, self.is_rehearsal, ca_file, route)
        http.told = self.told
        return http

    def text(self, text: str) -> str:
        """Return the text with its placeholders replaced."""
        return fill(text, self.values)

    def part(self, text: str) -> str:
        """Return a part of a URL with its placeholders replaced by percent-encoded values."""
        return fill_address(text, self.values)

    def tree(self, tree: Any) -> Any:
        """Return a document with the placeholders in its strings replaced."""
        return fill_tree(tree, self.values)

    def bearer(self, secret: Secret | None) -> dict[str, str]:
        """Return the Authorization header for a token, or no headers if there is no token."""
        text = secret_text(secret).removeprefix("Bearer ")  # Argo's guide puts the scheme into ARGO_TOKEN.
        return {"Authorization": f"Bearer {text}"} if text else {}

    def is_since_request(self, moment: object) -> bool:
        """Whether the RFC 3339 time `moment` is in or after the second in which the action was requested."""
        try:
            return datetime.fromisoformat(str(moment)).timestamp() >= int(self.order.time) // 10**9
        except ValueError:
            return False

    def may_run(self, program: str) -> bool:
        """Whether the configuration allows a program."""
        return program in self._options.commands

    def look(self, words: Sequence[str], env: Mapping[str, str] | None = None) -> Ran:
        """Run a program that changes nothing, and return its whole output."""
        return self._run(words, "", env or {})

    def attempt(self, words: Sequence[str], folder: str, env: Mapping[str, str], keeps_open: Sequence[int] = ()) -> Ran:
        """Run a program that has side effects, and return its result even if it fails.

        The program inherits the file descriptors in `keeps_open`.
        """
        self.told.append(" ".join([repr(word) if " " in word or not word else word for word in words]))
        if self.is_rehearsal:
            self._require(words[0])
            return Ran(None, "not run")
        return self._run(words, folder, env, keeps_open)

    def run(
        self,
        words: Sequence[str],
        folder: str = "",
        env: Mapping[str, Secret] | None = None,
        marks: Sequence[str] = (),
        keeps_open: Sequence[int] = (),
    ) -> Ran:
        """Run a program, and return the end of its output. Raises `Refused` if it is not allowed or fails.

        `marks` lists the environment variables that receive the rerun mark, which links the new job to this request.
        """
        secrets = {} if self.is_rehearsal else {name: secret_text(secret) for name, secret in (env or {}).items()}
        ran = self.attempt(
            words, folder, secrets | dict.fromkeys(marks if self.is_rerun else (), self.mark), keeps_open
        )
        if ran.code:
            raise Refused(f"exit code {ran.code}: {ran.tail}")
        return Ran(ran.code, ran.tail)

    def _require(self, program: str) -> None:
        if not self.may_run(program):
            raise Refused(f"{program} may not run here: add it to actions.commands in the configuration")

    def _run(self, words: Sequence[str], folder: str, env: Mapping[str, str], keeps_open: Sequence[int] = ()) -> Ran:
        self._require(words[0])
        usual = {name: os.environ[name] for name in _KEPT if name in os.environ}
        usual |= {"FINALITY_RERUN_OF": self.order.reported_series or self.order.reported_name} if self.is_rerun else {}
        try:
            process = subprocess.Popen(
                list(words),
                cwd=folder or None,
                env={**usual, "FINALITY_ORDER": self.order.id, "FINALITY_JOB": self.order.job, **env},
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                pass_fds=keeps_open,
                start_new_session=True,
            )
        except (OSError, ValueError) as error:
            raise Refused(f"{words[0]} cannot be run: {getattr(error, 'strerror', None) or error}") from None
        output, is_in_time = wait_for_program(process, self.timeout_s, self._must_stop)
        if not is_in_time and self._must_stop():
            raise Refused("it was stopped, because the executor shut down")
        if not is_in_time:
            raise TimedOut(f"it took more than {self.timeout_s:g} s and was stopped; raise the action's timeout")
        return Ran(process.returncode, output)
