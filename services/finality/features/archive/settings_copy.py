"""Keeps the configuration file of a local site in its backup, because destinations do not work without receivers."""

from __future__ import annotations

import time

from finality.features.archive.store import Store

__all__ = ["archive_settings", "archived_settings"]

_FOLDER = "settings"


def archive_settings(store: Store, content: bytes) -> None:
    """Add a version of the file, unless it equals the newest one."""
    if content != archived_settings(store):
        count = len(store.names(_FOLDER))
        store.put(f"{_FOLDER}/{count:06d}-{time.time_ns() // 10**6}.toml", content)


def archived_settings(store: Store) -> bytes:
    """Return the newest version of the file. It is empty if the site had none."""
    names = store.names(_FOLDER)
    return store.get(f"{_FOLDER}/{names[-1]}") if names else b""
