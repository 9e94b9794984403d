"""The diagrams of packages and services agree with the import rules, the folders and the table of components."""

from __future__ import annotations

import re
import tomllib

from finality.components.table import COMPONENTS
from support.tree import PACKAGE, ROOT, python_files

PAGE = (ROOT / "docs/internals/ARCHITECTURE.md").read_text("utf-8")
BOXES = {
    title: [set(line.strip("│").split()) for line in lines.splitlines()]
    for title, lines in re.findall(r"^[┌├]─ (.+?) ─+.\n((?:│.*\n)+)", PAGE, re.M)
}


def layers_of(container):
    contracts = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["tool"]["importlinter"]["contracts"]
    (layers,) = [contract["layers"] for contract in contracts if contract.get("containers") == [container]]
    return [set(layer.split(" | ")) for layer in layers]


def modules_in(folder):
    names = {path.relative_to(folder).parts[0] for path in python_files() if path.is_relative_to(folder)}
    return {name.removesuffix(".py") for name in names} - {"__init__", "__main__"}


def drawn(title):
    return set().union(*BOXES[title])


def test_the_diagram_shows_the_enforced_layers():
    assert list(BOXES) == ["Entry points", "Features", "Engine"]
    assert [*BOXES["Entry points"], {"features"}, *BOXES["Engine"]] == layers_of("finality")
    assert BOXES["Features"] == layers_of("finality.features")


def test_the_diagram_shows_the_packages_that_exist():
    assert drawn("Entry points") | drawn("Engine") | {"features"} == modules_in(PACKAGE)
    assert drawn("Features") == modules_in(PACKAGE / "features")


def test_each_box_has_a_table_that_describes_its_packages():
    for title, heading in zip(BOXES, ("Entry points", "Features", "The engine"), strict=True):
        section = PAGE.partition(f"\n### {heading}\n")[2].partition("\n#")[0]
        first_cells = " ".join(re.findall(r"^\| (.+?) \|", section, re.M))
        assert set(re.findall(r"`(?:features/)?(\w+)(?:/|\.py)`", first_cells)) == drawn(title)


def test_the_diagram_of_services_shows_every_service():
    page = (ROOT / "docs/operate/SERVICES.md").read_text("utf-8")
    diagram = page.partition("```mermaid")[2].partition("```")[0]
    assert set(COMPONENTS) - set(diagram.split()) == set()
