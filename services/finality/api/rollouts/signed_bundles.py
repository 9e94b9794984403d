"""Signs each tenant's bundle, and keeps it until its contents or the key change."""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path
from threading import Lock
from typing import Any, NamedTuple

import jwt

from finality.core.errors import DependencyError, UsageError
from finality.features.rollouts.opa_bundles import bundle_data, pack_bundle, revision_of
from finality.features.rollouts.rollout_state import Standing

_LONGEST_KEY = 65_536
_KEPT = 1_000  # tenants


class Bundle(NamedTuple):
    """A signed bundle. `etag` changes with the contents and with the key."""

    etag: str
    body: bytes


class SignedBundles:
    """Builds, signs and caches each tenant's OPA bundle. Raises `UsageError` for an unusable key.

    The key file is read for each request, so a rotation needs no restart.
    """

    def __init__(self, key_file: str) -> None:
        self._file = Path(key_file)
        self._lock = Lock()
        self._kept: dict[str, tuple[Standing, Mapping[str, Any], bytes, Bundle]] = {}
        self._sign(self._key(), {})

    def of(self, standing: Standing, tenant: str, policies: Mapping[str, Any]) -> Bundle:
        """Return a tenant's signed bundle. Raises `DependencyError` while the key is unusable."""
        try:
            key = self._key()
            with self._lock:
                kept = self._kept.get(tenant)
                if kept is None or kept[0] is not standing or kept[1:3] != (policies, key):
                    data = bundle_data(standing, tenant, policies)
                    body = pack_bundle(tenant, data, lambda claims: self._sign(key, claims))
                    bundle = Bundle(f'"{revision_of(data)}-{sha256(key).hexdigest()[:8]}"', body)
                    if len(self._kept) >= _KEPT:
                        self._kept.clear()
                    kept = self._kept[tenant] = (standing, policies, key, bundle)
                return kept[3]
        except UsageError:
            raise DependencyError("the API cannot use its key for bundles; check api.bundle_key_file") from None

    def _key(self) -> bytes:
        try:
            with self._file.open("rb") as file:
                return file.read(_LONGEST_KEY)
        except OSError as error:
            raise UsageError(f"api.bundle_key_file {self._file} cannot be read: {error.strerror}") from None

    def _sign(self, key: bytes, claims: dict[str, Any]) -> str:
        for algorithm in ("ES256", "RS256"):
            try:
                return jwt.encode(claims, jwt.Key.load(key, algorithm), algorithm)
            except jwt.PyJWTError, ValueError, TypeError, AttributeError:
                continue
        raise UsageError(
            f"api.bundle_key_file {self._file} is not usable; it must hold an unencrypted private key in PEM format, "
            "either ECDSA P-256 or RSA"
        )
