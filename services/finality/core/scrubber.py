"""Masks secrets in text: known values, common forms, and the operator's own patterns.

Scrub a text before cutting or reordering it, because a part of a secret is no longer recognized. The time is linear in
the length of the text: each form starts with a literal, and a failed attempt reads a bounded distance or stops at the
next start.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from finality.core.known_secrets import Span, masked, spans_of, spellings

# Every text with a common form matches this, ignoring case. It is valid for both `re` and RE2.
HINTS = (
    r'://[^\s/:"]*:[^\s/"]*@|passw|pwd=|secret|token\\?["\x27]? ?[=:]|key\\?["\x27]? ?[=:]|sig=|signature=|bearer |'
    r"authorization|private key|akia|asia[a-z2-7]|aiza|ya29\.|gh[pousr]_|github_pat_|glpat-|xox[abprs]-|"
    r"hooks\.slack|whsec_|eyj|finality_[0-9a-f]{12}_|"
    r"[ \x27\x22]-p[^ ]|sshpass|[ \x27\x22]-u|--user|--proxy-user|--[a-z_-]{0,20}(?:token|key)"
)
_HINT = re.compile(HINTS, re.ASCII)
_NAME = r"(?:passw(?:or)?d|client[_-]?secret|(?:access|auth|api|refresh|session|private|security)[_-]?token"
_NAME += r"|(?:api|account|secret|(?:secret|shared)[_-]?access)[_-]?key)"
_VALUE = r"""(?:"([^"\n]++)"|'([^'\n]++)'|([^\s&;"'=][^\s&;"']*+))"""
# A word of 6 or more characters with a digit, a symbol or a capital inside. Paths and placeholders are left out.
_NOT_PROSE = r"""(?![-/~$<{\[(.*%])(?=[^\s"']{6})(?=[^\s"']{0,64}?(?:[0-9@#$%^&*+]|(?-i:[a-z][A-Z])))([^\s"']++)"""
_GAP = r"""["']?,? ["']?"""  # between two arguments, in a shell's trace or in a printed list
_ARGUMENT = r"""(?:'([^'\n]++)'|"([^"\n]++)"|([^\s"']++))"""
_OPTION = rf"--(?:[a-z]{{1,12}}-)?(?:{_NAME}|token|secret)"
_USER = rf"""(?<=[ "'])(?:-u|--(?:proxy-)?user)(?:{_GAP}|=)?(?![0-9]++:)[\w.@-]{{1,64}}+:(?!/)"""
_FORMS = [  # The last group that has matched is the secret.
    re.compile(form.encode())
    for form in (
        r'://[^\s/:"?#]*+:(?![0-9]{1,5}[?#,;])([^\s/"]+)@',
        rf"(?i)(?:{_NAME}|;pwd|[?&](?:token|sig|x-amz-signature|x-goog-signature)|(?-i:_TOKEN|_SECRET))={_VALUE}",
        rf"""(?i){_NAME}["']: ?(?:"((?:[^"\\\n]|\\.)++)"|'([^'\n]++)')""",
        rf'(?i){_NAME}\\": ?\\"([^"\n]+)\\"',
        rf"""(?i){_NAME}(?:: | = )(?:"([^"\n]++)"|'([^'\n]++)'|{_NOT_PROSE})""",
        rf"""(?i){_OPTION}(?:', ?'(?!-)([^'\n]++)'|", ?"(?!-)([^"\n]++)"| ["']?{_NOT_PROSE})""",
        rf"""\b(?:mysql|mariadb)[a-z-]{{0,12}}{_GAP}(?:[^\n|;&]{{0,200}}?[ "'])??-p(?![0-9]++:){_ARGUMENT}""",
        rf"""(?<=[ "'])-u(?:{_GAP})?[\w.-]{{1,64}}+{_GAP}-p(?![0-9:]++(?!\S)){_NOT_PROSE}""",
        rf"\bsshpass{_GAP}-p(?:{_GAP})?{_ARGUMENT}",
        rf"\bcurl\b[^\n|;]{{0,200}}?{_USER}{_ARGUMENT}",
        rf"""{_USER}([^\s"']{{1,200}}+){_GAP}https?://""",
        r"""(?i)\btoken=["']?(?=[\w.~+/-]*[0-9])([\w.~+/-]{16,}=*)""",  # A parser's "token=foo" is no secret.
        r"(?i)bearer (?=[\w.~+/-]*[0-9])([\w.~+/-]{16,}=*)",
        r"""(?i)authorization["']?[:=] ?["']?(?:basic|bearer|token) (?!(?-i:[a-z]{1,15})\b(?!-))([\w.~+/-]{8,}=*)""",
        r"\b((?:AKIA|ASIA)[A-Z2-7]{16}\b|AIza[\w-]{35}|ya29\.[\w.-]{20,}|whsec_[\w+/=]{20,})",
        r"\b(gh[pousr]_[A-Za-z0-9]{36,}|github_pat_\w{40,}|glpat-[\w.-]{20,}|xox[abprs]-[\w-]{20,})",
        r"finality_[0-9a-f]{12}_([0-9a-f]{64})",
        r"hooks\.slack\.com/services/([\w/]{20,})",
        r"(?<![\w-])(eyJ[\w-]{8,}+\.eyJ[\w-]{8,}+\.[\w-]*)",
    )
]
_KEY_LINE = re.compile(rb"-----(BEGIN|END) [A-Z0-9 ]{0,20}PRIVATE KEY(?: BLOCK)?-----")


class Scrubber:
    """A callable that masks secrets in a text.

    `patterns` are additional compiled RE2 patterns. `known` holds the literal `secrets` in all their escaped forms.
    """

    def __init__(self, secrets: Iterable[str] = (), common_forms: bool = True, patterns: Sequence[Any] = ()) -> None:
        self._secrets = frozenset(filter(None, secrets))
        self.known = tuple({text for secret in self._secrets for text in spellings(secret)})
        self.common_forms = common_forms
        self._patterns = patterns

    def knowing(self, secrets: Iterable[str]) -> Scrubber:
        """Return a copy of this scrubber that also masks the literal values in `secrets`."""
        return Scrubber((*self._secrets, *secrets), self.common_forms, self._patterns)

    def __call__(self, text: str) -> str:
        """Return `text` with its secrets masked.

        Every rule is matched against the original text, so that masking one match cannot hide another.
        """
        has_hint = self.common_forms and _HINT.search(text.lower()) is not None
        known = [secret for secret in self.known if secret in text] if self.known else ()
        if not (has_hint or known or self._patterns):
            return text
        data = text.encode(errors="replace")
        spans = [found.span() for pattern in self._patterns for found in pattern.finditer(data)]
        spans += spans_of((secret.encode(errors="replace") for secret in known), data)
        if has_hint:
            spans += [found.span(found.lastindex or 0) for form in _FORMS for found in form.finditer(data)]
            spans += _private_keys(data)
        return masked(data, spans).decode(errors="replace") if spans else text


def _private_keys(data: bytes) -> Iterator[Span]:
    """Yield the spans of PEM private keys. A truncated key extends to the start or the end of the text."""
    start = 0
    is_open = False
    for line in _KEY_LINE.finditer(data):
        if line[1] == b"END":
            yield start, line.end()
            start = line.end()
            is_open = False
        elif not is_open:
            start = line.start()
            is_open = True
    if is_open:
        yield start, len(data)
