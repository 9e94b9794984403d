"""Packs `finality exec` into one executable zip archive that needs only Python's standard library."""

from __future__ import annotations

import io
from functools import cache
from importlib.resources import files
from zipfile import ZipFile, ZipInfo

_SCRIPTS = "features/scripts"
_PACKAGES = ("", "core/", "core/contracts/", "features/")  # Their real __init__.py files import more than this needs.
_CORE = (
    "core/error_excerpt.py",
    "core/error_line.py",
    "core/errors.py",
    "core/known_secrets.py",
    "core/spark_launcher_ids.py",
    "core/contracts/parse_durations.py",
    "core/contracts/quantity.py",
)
_MAIN = b"""\
import sys

if sys.version_info < (3, 9):
    sys.exit("finality: this file needs Python 3.9 or newer; start it with another interpreter")
if sys.version_info < (3, 10):  # Its zip importer can give a second thread a module that is still being loaded.
    import finality.features.scripts.output_delivery

from finality.features.scripts.standalone import main

sys.exit(main(sys.argv[1:]))
"""


@cache
def single_file() -> bytes:
    """Build the zip archive. It has no timestamps and no compression, so every installation of a release gives the same
    bytes.
    """
    root = files("finality")
    scripts = [file.name for file in (root / _SCRIPTS).iterdir() if file.name.endswith(".py")]
    modules = [*_CORE, *(f"{_SCRIPTS}/{name}" for name in scripts if name != "single_file.py")]
    contents = {"__main__.py": _MAIN} | {f"finality/{package}__init__.py": b"" for package in _PACKAGES}
    contents |= {f"finality/{module}": (root / module).read_bytes() for module in modules}
    out = io.BytesIO()
    out.write(b"#!/usr/bin/env python3\n")
    with ZipFile(out, "w") as archive:
        for name, content in sorted(contents.items()):
            archive.writestr(ZipInfo(name), content)
    return out.getvalue()
