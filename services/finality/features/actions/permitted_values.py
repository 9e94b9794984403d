"""Checks the values that a job's producer has chosen, before an action uses them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from fnmatch import fnmatchcase

from finality.features.actions.action_file import Action, Argo, Kubernetes, LocalCommand, Slurm
from finality.features.actions.http_client import Refused
from finality.features.actions.namespace_owners import NamespaceOwners
from finality.features.actions.placeholders import fill, reported_names
from finality.settings.scrubbing import scrub


def scope_warning(action: Action) -> str:
    """A warning for an action that uses a producer's values without a scope, or ""."""
    if action.spec.scope is not None or not (names := action.reported_names):
        return ""
    example = ", ".join(f"{name}: [PATTERN]" for name in names)
    return (
        f"action {action.metadata.tenant}/{action.metadata.name} has no scope, so the sender of an event chooses "
        f"what it acts on; add 'scope: {{{example}}}' to its spec"
    )


def outside_scope(scope: Mapping[str, Sequence[str]], values: Mapping[str, str]) -> str:
    """Return the first placeholder whose value the scope does not permit, or ""."""
    for name, patterns in scope.items():
        if not any(fnmatchcase(values.get(name, ""), pattern) for pattern in patterns):
            return name
    return ""


def check_values(action: Action, values: Mapping[str, str], owners: NamespaceOwners) -> None:
    """Raise `Refused` if the action must not run with these values."""
    if name := outside_scope(action.spec.scope or {}, values):
        raise Refused(
            f"${{{name}}} is {_quoted(values.get(name, ''))}, which is outside the action's scope; "
            "add it to spec.scope if the action may use it"
        )
    if action.spec.scope is None:
        _check_namespace(action, values, owners)
    _check_arguments(action, values)


def _check_namespace(action: Action, values: Mapping[str, str], owners: NamespaceOwners) -> None:
    target = action.target
    if isinstance(target, Kubernetes | Argo) and reported_names([target.namespace]):
        namespace = fill(target.namespace, values)
        owner = owners.in_cluster(namespace)
    elif "labels.namespace" in action.reported_names:
        namespace = values["labels.namespace"]
        owner = owners.by_name(namespace) or values["tenant"]  # For other targets, the label can mean anything.
    else:
        return
    if values["tenant"] != (owner or namespace):
        raise Refused(
            f"the namespace {_quoted(namespace)} belongs to {'another' if owner else 'no'} tenant; "
            "list it in the action's spec.scope if the action may act there"
        )


def _check_arguments(action: Action, values: Mapping[str, str]) -> None:
    target = action.target
    words = target.run[1:] if isinstance(target, LocalCommand) else target.submit if isinstance(target, Slurm) else ()
    for previous, word in zip(("", *words), words, strict=False):
        filled = fill(word, values)
        prefix = word.partition("${")[0]
        if previous == "--" or not filled.startswith("-") or not reported_names([word]):
            continue
        completes_option = prefix == "-" or (prefix.startswith("--") and "=" not in prefix)
        if not prefix or (completes_option and action.spec.scope is None):
            advice = "list the permitted values in spec.scope" if prefix else "put the argument '--' before it"
            raise Refused(f"the argument {word} would become the option {_quoted(filled)}; to allow that, {advice}")


def _quoted(value: str) -> str:
    return repr(scrub(value)[:80])
