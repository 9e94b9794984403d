"""Finds the secrets in a job's environment, and masks them in what the job reports.

A variable holds a secret if its name says so, unless its value is short, a path or a plain word. Masking those would
make ordinary output unreadable, and the surrounding text would reveal them.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from urllib.parse import unquote

from finality.core.known_secrets import masked, spans_of, spellings

_SHORTEST = 6
_SHORTEST_LINE = 16  # of a secret that has several lines
_PASSWORD_NAME = re.compile(r"(?:PASS(?:WORD|WD|PHRASE|CODE)?|PWD|SECRET)S?(?![A-Z])")
_KEY_NAME = re.compile(r"(?:TOKEN|KEY|CREDENTIAL)S?(?![A-Z])")  # These also name things such as a sort key.
_REFERENCE_NAME = re.compile(r"^(?:OLD)?PWD$|_(?:FILE|PATH|DIR|NAME|USER|USERNAME|HOST|URL|URI)$")
_URL_PASSWORD = re.compile(r"://[^\s/:@]*:([^\s/]+)@")
_WORD = r"(?:[A-Z]?[a-z]{1,15}|[A-Z]{1,15})"
_PHRASE = rf"(?:{_WORD}|[0-9]{{1,10}})(?:[ _.,:/-](?:{_WORD}|[0-9]{{1,10}})){{0,7}}"
_PATH = r"(?:~|\.\.?)?(?:/[a-z0-9_.-]+)+/?|[\w.=~/-]*/[\w.=-]+\.[a-z]{2,8}"


class EnvironmentSecrets:
    """The secrets among some environment variables, and the API's `token`, which is masked whatever it looks like."""

    def __init__(self, variables: Mapping[str, str], token: str = "") -> None:
        found = {token, *(secret for name, value in variables.items() for secret in _secrets_in(name, value))} - {""}
        self.known = {_encoded(text) for secret in found for text in spellings(secret)}

    def mask(self, text: str) -> str:
        """Return the text with its secrets masked, and with a replacement for anything that is not valid Unicode."""
        data = _encoded(text)
        return masked(data, spans_of(self.known, data)).decode(errors="replace")

    def is_secret(self, text: str) -> bool:
        """Whether the whole text is a secret."""
        return _encoded(text) in self.known


class MaskedStream:
    """Masks an output that arrives in chunks, so that no later cut can leave a part of a secret."""

    def __init__(self, secrets: EnvironmentSecrets) -> None:
        self._known = secrets.known
        self._overlap = max(map(len, self._known), default=1) - 1
        self._held = b""

    def add(self, chunk: bytes) -> bytes:
        """Return the masked output, except for its end, where a secret may continue in the next chunk."""
        data = self._held + chunk
        spans = sorted(spans_of(self._known, data), reverse=True)
        end = max(len(data) - self._overlap, 0)
        for start, stop in spans:
            if start < end < stop:
                end = start
        self._held = data[end:]
        return masked(data[:end], (span for span in spans if span[0] < end))

    def rest(self) -> bytes:
        """Return the masked end that `add` has held back. A job that is killed can stop in the middle of a secret."""
        data = self._held
        spans = list(spans_of(self._known, data))
        for secret in self._known:
            starts = (start for start, _ in spans_of([secret[:_SHORTEST]], data))
            spans += [(start, len(data)) for start in starts if secret.startswith(data[start:])]
        return masked(data, spans)


def _secrets_in(name: str, value: str) -> Iterator[str]:
    """Yield the secrets of one variable: the passwords of its URLs, its value, and the long lines of that value."""
    for password in _URL_PASSWORD.findall(value):
        yield from (text for text in (password, unquote(password)) if not _is_ordinary(text, _WORD))
    name = name.upper()
    is_password = _PASSWORD_NAME.search(name)
    if not (is_password or _KEY_NAME.search(name)) or _REFERENCE_NAME.search(name):
        return
    lines = [line.strip() for line in value.splitlines() if len(line.strip()) >= _SHORTEST_LINE]
    yield from (text for text in (value.strip(), *lines) if not _is_ordinary(text, _WORD if is_password else _PHRASE))


def _is_ordinary(value: str, plain: str) -> bool:
    """Whether a value is short, a path, or matches `plain`. A key in Base64 can start with a slash too."""
    if len(value) < _SHORTEST or re.fullmatch(plain, value):
        return True
    folder = os.path.dirname(value).rstrip("/")
    return bool(folder) and (os.path.isdir(folder) or re.fullmatch(_PATH, value[:4_096]) is not None)


def _encoded(text: str) -> bytes:
    """Return the bytes that a job would print. Python holds a variable's invalid bytes as surrogates."""
    try:
        return text.encode(errors="surrogateescape")
    except UnicodeEncodeError:
        return text.encode(errors="replace")
