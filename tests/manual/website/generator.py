"""Runs Zensical on a converted copy of the README and the manual.

Zensical has an environment of its own, and npm supplies the scripts for diagrams and for the search.
Both are installed by their locks at the first build. Later builds and the website itself need no network.
"""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from manual.website.conversion import convert_page
from manual.website.navigation import navigation
from support.servers.environments import clean_variables, node_modules_of, programs_of
from support.tree import ROOT

CONFIGURATION = ROOT / "deploy" / "website"
_COPIED_FILES = (  # These are the scripts that pages load, and the licences of all four packages.
    "@mermaid-js/tiny/dist/mermaid.tiny.js",
    "@mermaid-js/tiny/LICENSE",
    "iframe-worker/shim/index.js",
    "iframe-worker/LICENSE",
    "minisearch/LICENSE.txt",
    "stemmer/license",
)


def build_website(target: Path, root: Path = ROOT) -> None:
    """Replace the folder `target` with the website of a checkout. Raises `SystemExit` if a link is broken."""
    programs = programs_of("docs")
    modules = node_modules_of(CONFIGURATION)
    with tempfile.TemporaryDirectory(prefix="finality-website-") as name:
        work = Path(name)
        pages = work / "pages"
        shutil.copytree(root / "docs", pages / "docs")
        for page in (root / "README.md", *root.glob("docs/**/*.md")):
            convert_page(page, root, pages)
        _copy_scripts(modules, pages / "scripts")
        settings = (CONFIGURATION / "zensical.yml").read_text("utf-8")
        (work / "mkdocs.yml").write_text(f"{settings}nav: {json.dumps(navigation(root))}\n", "utf-8")
        _run(work, str(programs / "zensical"), "build", "--strict")
        _replace_search(modules, work / "site")
        shutil.rmtree(target, ignore_errors=True)
        shutil.copytree(work / "site", target)


def _copy_scripts(modules: Path, target: Path) -> None:
    for name in _COPIED_FILES:
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(modules / name, target / name)


def _replace_search(modules: Path, site: Path) -> None:
    """The theme starts its worker as one classic script, which can neither import nor export."""
    (worker,) = site.glob("assets/javascripts/workers/search.*.js")
    parts = (modules / "minisearch/dist/umd/index.js", modules / "stemmer/index.js", CONFIGURATION / "search.js")
    script = "\n".join(part.read_text("utf-8") for part in parts)
    worker.write_text(script.replace("\nexport function ", "\nfunction "), "utf-8")


def _run(folder: Path, *command: str) -> None:
    done = subprocess.run(command, cwd=folder, env=clean_variables(), capture_output=True, text=True, check=False)
    if done.returncode:
        output = re.sub(r"\x1b\[[\d;]*m", "", done.stdout + done.stderr)  # Zensical colours its output even in a pipe.
        raise SystemExit(f"{output}{Path(command[0]).name} failed, so the website was not built.")
