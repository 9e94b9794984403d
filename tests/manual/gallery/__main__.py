"""Makes the gallery of messages from a running site. Run it with `make gallery`."""

from __future__ import annotations

import tempfile
from pathlib import Path

from manual.gallery.bad_night import play
from manual.gallery.page import PAGE, page_of
from manual.gallery.running_site import running_site
from manual.pages import DOCS

with tempfile.TemporaryDirectory() as folder, running_site(Path(folder)) as site:
    play(site)
    (DOCS / PAGE).write_text(page_of(site), "utf-8")
print(f"wrote docs/{PAGE}")
