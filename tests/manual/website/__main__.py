"""Builds the website into the folder that the only argument names."""

import sys
from pathlib import Path

from manual.website.generator import build_website

print("building the website (the first build also installs its generator)", flush=True)
build_website(Path(sys.argv[1]))
print(Path(sys.argv[1], "index.html"))
