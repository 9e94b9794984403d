"""Small changes of a module's syntax tree, and an import hook that applies one of them."""

from __future__ import annotations

import ast
from importlib.machinery import SourceFileLoader
from pathlib import Path
from typing import NamedTuple

_COMPARISONS = {
    ast.Eq: ast.NotEq,
    ast.NotEq: ast.Eq,
    ast.Lt: ast.GtE,
    ast.LtE: ast.Gt,
    ast.Gt: ast.LtE,
    ast.GtE: ast.Lt,
    ast.In: ast.NotIn,
    ast.NotIn: ast.In,
    ast.Is: ast.IsNot,
    ast.IsNot: ast.Is,
}
_OPERATORS = {ast.Add: ast.Sub, ast.Sub: ast.Add, ast.And: ast.Or, ast.Or: ast.And}
_FUNCTIONS = {"min": "max", "max": "min", "any": "all", "all": "any"}


class Mutation(NamedTuple):
    """One change to a file. `node` is the index of the changed node in the order of `ast.walk`."""

    file: str
    line: int
    node: int
    before: str
    after: str


def mutations_of(file):
    found = []
    for position, node in enumerate(ast.walk(ast.parse(Path(file).read_text("utf-8")))):
        if (changed := _changed(node)) is not None:
            found.append(Mutation(file, node.lineno, position, ast.unparse(node), ast.unparse(changed)))
    return found


def plant(mutation):
    """Apply the mutation when its module is imported. The files and the cached bytecode stay as they are."""
    get_code = SourceFileLoader.get_code

    def get_changed_code(loader, name):
        if loader.path != mutation.file:
            return get_code(loader, name)
        tree = ast.parse(Path(loader.path).read_text("utf-8"))
        tree = _Replacer(list(ast.walk(tree))[mutation.node]).visit(tree)
        return compile(ast.fix_missing_locations(tree), loader.path, "exec")

    SourceFileLoader.get_code = get_changed_code


class _Replacer(ast.NodeTransformer):
    def __init__(self, target):
        self._target = target

    def visit(self, node):
        return ast.copy_location(_changed(node), node) if node is self._target else self.generic_visit(node)


def _changed(node):
    """Return the node with its meaning reversed or its effect removed, or None."""
    match node:
        case ast.Compare(ops=[first, *rest]):
            return ast.Compare(node.left, [_COMPARISONS[type(first)](), *rest], node.comparators)
        case ast.BoolOp():
            return ast.BoolOp(_OPERATORS[type(node.op)](), node.values)
        case ast.BinOp(op=ast.Add() | ast.Sub()):
            return ast.BinOp(node.left, _OPERATORS[type(node.op)](), node.right)
        case ast.UnaryOp(op=ast.Not()):
            return node.operand
        case ast.IfExp():
            return ast.IfExp(node.test, node.orelse, node.body)
        case ast.Constant(value=bool(value)):
            return ast.Constant(not value)
        case ast.Call(func=ast.Name(id=name)) if name in _FUNCTIONS:
            return ast.Call(ast.Name(_FUNCTIONS[name], ast.Load()), node.args, node.keywords)
        case ast.Expr(value=ast.Call()) | ast.AugAssign():
            return ast.Pass()
    return None
