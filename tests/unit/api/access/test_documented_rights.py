"""The manual states the rights that the names of roles and services do not suggest."""

import re
import tomllib
from pathlib import Path

ROOT = Path(__file__).parents[4]


def test_role_table_lists_the_non_obvious_routes():
    text = (ROOT / "docs/operate/API-ACCESS.md").read_text()
    assert re.search(r"^\| `reader` .*/opa/status", text, re.MULTILINE)
    assert re.search(r"^\| `producer` .*/agent-reports", text, re.MULTILINE)


def test_every_principal_that_could_create_a_token_is_listed():
    rights = tomllib.loads((ROOT / "deploy/rights/kafka.toml").read_text())
    writers = {name for name, row in rights.items() if {"notes", "*"} & set(row.get("topic", {}).get("WRITE", ()))}
    sentence = (ROOT / "docs/operate/SECURITY.md").read_text().partition("create an admin token")[2].partition(".")[0]
    assert set(re.findall(r"`([\w-]+)`", sentence)) == writers
