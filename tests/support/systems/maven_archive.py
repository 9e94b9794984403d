"""Downloads and unpacks a server that its makers publish as a Maven archive."""

from __future__ import annotations

import shutil
import sys
import tarfile
import tempfile
from hashlib import sha256
from pathlib import Path

from jgo.config import GlobalSettings
from jgo.maven import MavenContext

from support.machine_lock import machine_lock

__all__ = ["unpacked"]


def unpacked(coordinates: str, classifier: str, digest: str) -> Path:
    """The folder with the contents of a `tar.gz` artifact. coordinates: GROUP:ARTIFACT:VERSION. digest: its SHA-256."""
    group, artifact, version = coordinates.split(":")
    home = Path(sys.prefix) / "servers" / f"{artifact}-{version}"
    with machine_lock(f"archive-{artifact}"), tempfile.TemporaryDirectory() as scratch:
        if not (home / ".ready").exists():
            mirrors = dict(GlobalSettings.load().repositories) or None
            context = MavenContext(repo_cache=Path(scratch), remote_repos=mirrors, timeout=300)
            release = context.project(group, artifact).at_version(version)
            path = Path(release.artifact(classifier=classifier, packaging="tar.gz").resolve())
            assert sha256(path.read_bytes()).hexdigest() == digest, f"{path.name} is not the expected archive"
            shutil.rmtree(home, ignore_errors=True)
            with tarfile.open(path) as archive:
                archive.extractall(home)
            (home / ".ready").touch()
    return home
