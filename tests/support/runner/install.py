"""Installs the Debian packages and the S3 server that the server tests need, before several workers look for them."""

from __future__ import annotations

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))  # This file runs as a script.
from support.engine.installing import install_programs
from support.servers.minio import minio_program
from support.web.chromium import chromium

ATTEMPTS = 3  # A package mirror may be unavailable for a moment.

if __name__ == "__main__":
    for attempt in range(1, ATTEMPTS + 1):
        try:
            print(chromium())
            install_programs()
            print(minio_program())
            break
        except AssertionError as error:
            if attempt == ATTEMPTS:
                sys.exit(str(error))
