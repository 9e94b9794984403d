"""The client, the consumer and the wrapper run in other people's Python, so they must not import newer syntax."""

import ast
import io
from zipfile import ZipFile

import grimp
import pytest

from finality.features.scripts.single_file import single_file
from support.tree import PACKAGE


def modules_of(package):
    graph = grimp.build_graph("finality", exclude_type_checking_imports=True, cache_dir=None)
    found = set()
    waiting = set(graph.find_children(package))
    while waiting:
        found.add(module := waiting.pop())
        parent = module.rpartition(".")[0] or module
        waiting |= {parent, *graph.find_modules_directly_imported_by(module)} - found
    return found


@pytest.mark.parametrize(
    ("package", "dependency"),
    [("finality.client", "finality.api.documents.jobs"), ("finality.consumer", "finality.kafka.client.connection")],
)
def test_a_library_has_the_syntax_of_python_3_11(package, dependency):
    modules = modules_of(package)
    assert dependency in modules
    for module in modules:
        base = PACKAGE.parent.joinpath(*module.split("."))
        path = base / "__init__.py" if base.is_dir() else base.with_suffix(".py")
        ast.parse(path.read_bytes(), path, feature_version=(3, 11))


def test_the_single_file_has_the_syntax_of_python_3_9():
    with ZipFile(io.BytesIO(single_file())) as archive:
        assert "finality/features/scripts/standalone.py" in archive.namelist()
        for name in archive.namelist():
            ast.parse(archive.read(name), name, feature_version=(3, 9))
