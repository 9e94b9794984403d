"""Starts the detached process that keeps sending a spool after the job has ended.

The process has its own session, and shares no descriptor and no working folder with the job, so nothing waits for it.
It ends at once on SIGTERM, which systemd and CI runners send to the processes that a job leaves behind.
"""

from __future__ import annotations

import os
import sys

_PROGRAM = """\
import os, signal, sys  # The background sender of finality exec.
if os.fork():  # The caller then has no child to wait for.
    os._exit(0)
signal.signal(signal.SIGTERM, signal.SIG_DFL)
signal.pthread_sigmask(signal.SIG_SETMASK, ())
sys.path.append(sys.argv[1])
from finality.features.scripts.spool_sender import main
main()
"""
_START_S = 2.0


def start_sender(folder: os.PathLike[str], url: str, token: str, tenant: str) -> bool:
    """Start a sender for the spool in `folder`, and return whether that was possible."""
    import subprocess

    is_python = os.path.basename(sys.executable or "").lower().startswith(("python", "pypy"))  # It may be embedded.
    can_outlive = os.name == "posix" and os.getpid() != 1  # A container ends with its first process.
    if os.environ.get("FINALITY_BACKGROUND") == "none" or not (is_python and can_outlive):
        return False
    paths = {name: os.path.abspath(os.environ[name]) for name in ("SSL_CERT_FILE",) if os.environ.get(name)}
    paths["FINALITY_SPOOL"] = os.path.abspath(folder)
    root = os.path.abspath(os.path.join(__file__, "../../../.."))  # This folder or archive holds the package.
    try:
        subprocess.run(  # The last argument only shows in `ps` which spool this is.
            [sys.executable, "-I", "-S", "-B", "-c", _PROGRAM, root, paths["FINALITY_SPOOL"]],
            env={**os.environ, **paths, "FINALITY_URL": url, "FINALITY_TOKEN": token, "FINALITY_TENANT": tenant},
            cwd="/",
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
            timeout=_START_S,
            check=True,
        )
    except (OSError, ValueError, subprocess.SubprocessError):
        return False
    return True
