"""Today's public interface, in the form of the record of the last release in `tests/unit/released/`."""

from __future__ import annotations

import inspect
import json
import re
from functools import cache
from importlib import import_module

import typer
import yaml

from finality.cli.main import command_line
from support.tree import ROOT

SUPPORTED_MODULES = (
    "finality.client",
    "finality.client.celery_relay",
    "finality.consumer",
    "finality.plugins",
    "finality.testing",
)


def missing(released, present, path=()):
    """The path of each released name that is gone. Both arguments are lists of names, or dictionaries of such lists."""
    for name in released:
        if name not in present:
            yield (*path, name)
        elif isinstance(released, dict):
            yield from missing(released[name], present[name], (*path, name))


def functions():
    """Every function and method of the supported modules, by `module:function` or `module:Class.method`."""
    found = {}
    for module, names in _modules().items():
        for name in names:
            value = getattr(import_module(module), name)
            if inspect.isclass(value):
                methods = inspect.getmembers(value, inspect.isfunction)
                found |= {f"{module}:{name}.{inner}": method for inner, method in methods}
            elif inspect.isfunction(value):
                found[f"{module}:{name}"] = value
    return found


def moved_parameters(released, function):
    """The released parameters that a caller can pass by position, but no longer at the same one."""
    parameters = [one for one in inspect.signature(function).parameters.values() if one.name != "self"]
    return [
        one.name
        for position, one in enumerate(parameters)
        if one.name in released and one.kind <= one.VAR_POSITIONAL and released.index(one.name) != position
    ]


def new_required_parameters(released, function):
    """The parameters that a caller must pass, although the release did not have them."""
    return [
        one.name
        for one in inspect.signature(function).parameters.values()
        if one.name not in (*released, "self")
        and one.default is one.empty
        and one.kind not in (one.VAR_POSITIONAL, one.VAR_KEYWORD)
    ]


@cache
def _command_tree():
    return typer.main.get_command(command_line())


def _commands(command, words=""):
    shown = [option for option in command.params if not getattr(option, "hidden", False)]
    found = {words: [flag for option in shown for flag in option.opts]}
    for name, inner in getattr(command, "commands", {}).items():
        found |= _commands(inner, f"{words} {name}".strip())
    return found


def _services():
    """The names that the shell completion of `finality run` offers."""
    run = _command_tree().commands["run"]
    argument = next(one for one in run.params if one.param_type_name == "argument")
    return [item.value for item in argument.shell_complete(typer.Context(run), "")]


def _settings():
    """The manual's rows. `tests/unit/tidy/test_page_configuration.py` keeps them equal to what the loader accepts."""
    page = (ROOT / "docs/reference/CONFIGURATION.md").read_text("utf-8")
    return {"manual": re.findall(r"^\| `([\w.]+) = ", page, re.M)}


def _schemas():
    paths = (ROOT / "schemas/cli").glob("*.json")
    return {path.stem: set(_fields(json.loads(path.read_text("utf-8")), {})) for path in paths}


def _routes():
    """For each HTTP operation: its parameters, and the fields of its successful response."""
    document = json.loads((ROOT / "schemas/openapi.json").read_text("utf-8"))
    routes = {}
    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            content = operation["responses"].get("200", {}).get("content", {})
            schema = content.get("application/json", {}).get("schema", {})
            parameters = {f"?{one['name']}" for one in operation.get("parameters", ())}
            routes[f"{method.upper()} {path}"] = parameters | set(_fields(schema, document["components"]["schemas"]))
    return routes


def _fields(schema, components, prefix="", depth=0):
    """The paths of a schema's fields. The depth counts references, and ends the recursion of a recursive schema."""
    if "$ref" in schema and depth < 6:
        yield from _fields(components.get(schema["$ref"].rpartition("/")[2], {}), components, prefix, depth + 1)
    for name, inner in schema.get("properties", {}).items():
        yield prefix + name
        yield from _fields(inner, components, f"{prefix}{name}.", depth)
    if isinstance(schema.get("items"), dict):
        yield from _fields(schema["items"], components, f"{prefix}[].", depth)


def _keys(table, prefix=""):
    for name, value in table.items():
        yield prefix + name
        if isinstance(value, dict):
            yield from _keys(value, f"{prefix}{name}.")


def _modules():
    return {name: import_module(name).__all__ for name in SUPPORTED_MODULES}


PARTS = {
    "commands": lambda: _commands(_command_tree()),
    "services": _services,
    "settings": _settings,
    "schemas": _schemas,
    "routes": _routes,
    "values": lambda: set(_keys(yaml.safe_load((ROOT / "deploy/helm/values.yaml").read_text("utf-8")))),
    "modules": _modules,
    "signatures": lambda: {place: inspect.signature(function).parameters for place, function in functions().items()},
}
