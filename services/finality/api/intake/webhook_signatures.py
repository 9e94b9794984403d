"""Verifies that a webhook request comes from GitHub or GitLab.

GitHub signs the body, and GitLab sends the secret itself. Both are compared in constant time with every configured
secret, so that a secret can be rotated without losing a delivery.

Source: GitHub, "Validating webhook deliveries"; GitLab, "Webhooks".
"""

from __future__ import annotations

import hmac
from collections.abc import Iterable, Mapping

__all__ = ["is_signed"]


def is_signed(source: str, secrets: Iterable[str], headers: Mapping[str, str], body: bytes) -> bool:
    """Whether the request is signed with one of these secrets, in the scheme of `source`.

    Header names are lower case.
    """
    if source == "github":
        said = headers.get("x-hub-signature-256", "").encode()
        proofs = [f"sha256={hmac.new(secret.encode(), body, 'sha256').hexdigest()}".encode() for secret in secrets]
    elif source == "gitlab":
        said = headers.get("x-gitlab-token", "").encode()
        proofs = [secret.encode() for secret in secrets]
    else:
        return False
    return any(hmac.compare_digest(said, proof) for proof in proofs)
