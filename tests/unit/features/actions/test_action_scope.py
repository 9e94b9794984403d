"""Whoever reports a job cannot choose where an action acts, or pass options to its program."""

from contextlib import closing

import pytest

from finality.api.access.tokens import TOKENS
from finality.components.executor import stored_tenants
from finality.core.notes import Notes, note_key
from finality.features.actions.action_file import read_action
from finality.features.actions.action_request import Order
from finality.features.actions.namespace_owners import namespace_owners
from finality.features.actions.permitted_values import scope_warning
from finality.features.actions.targets import ExecutionContext, carry_out
from finality.options import KubernetesOptions
from finality.settings import ActionOptions, Context
from support.api.order_case import action_of
from support.command import finality
from support.web.order_target import ActionTarget

HEAD = "apiVersion: finality.dev/v1alpha1\nkind: Action\nmetadata: {name: a}\nspec:\n  "
COPY = "kubernetes: {url: 'URL', copy: true}"
SCOPED = COPY + "\n  scope: {labels.namespace: [blue, 'acme-*'], name: ['mig*']}"


@pytest.fixture(scope="module")
def target():
    with closing(ActionTarget(lambda seen: (200, {"metadata": {}, "spec": {}}))) as made:
        yield made


def run(target, spec, namespace="acme", name="migrate", **kubernetes):
    target.seen.clear()
    action = action_of(spec.replace("URL", target.url))
    labels = {"namespace": namespace}
    order = Order("rerun", 1, ("c", "v"), "1", "ab" * 16, "acme/s/i/job/1", "1", name=name, labels=labels)
    owners = namespace_owners(Context(sites={}, kubernetes=KubernetesOptions(**kubernetes)), ["acme", "blue"])
    options = ActionOptions(targets=(target.url,), commands=("echo",))
    return carry_out(action, ExecutionContext(options, action.spec, order), owners)


@pytest.mark.parametrize(
    ("spec", "namespace", "settings"),
    [
        (COPY, "blue", {}),
        (COPY, "batch", {"tenants": {"batch": "green"}}),
        (COPY, "batch", {"tenant": "green"}),
        (COPY, "batch", {"enabled": True}),
        ("argo: {url: 'URL'}", "blue", {}),
        ("http: {url: 'URL/${labels.namespace}'}", "blue", {}),
    ],
)
def test_another_tenants_namespace_is_refused_before_any_request(target, spec, namespace, settings):
    result = run(target, spec, namespace, **settings)
    assert (result.ok, "belongs to another tenant" in result.answer, target.seen) == (False, True, [])


@pytest.mark.parametrize("spec", [COPY, "argo: {url: 'URL'}"])
@pytest.mark.parametrize("settings", [{}, {"enabled": True, "namespaces": ("acme",)}])
def test_a_namespace_of_no_tenant_is_refused_before_any_request(target, spec, settings):
    result = run(target, spec, "kube-system", **settings)
    assert not result.ok
    assert "list it in the action's spec.scope" in result.answer
    assert target.seen == []


def test_own_and_literal_namespaces_need_no_scope(target):
    assert run(target, COPY, "acme", enabled=True).ok
    assert run(target, COPY, "acme").ok
    assert run(target, COPY, "batch", tenant="acme").ok
    assert run(target, COPY, "blue", tenants={"blue": "acme"}).ok
    assert run(target, "kubernetes: {url: 'URL', namespace: blue, copy: true}").ok


def test_a_scope_is_checked_for_each_value(target):
    assert run(target, SCOPED, "blue").ok
    assert run(target, SCOPED, "acme-etl").ok
    for namespace, name in (("acme", "migrate"), ("blue2", "migrate"), ("blue", "drop")):
        assert "outside the action's scope" in run(target, SCOPED, namespace, name).answer
        assert target.seen == []


@pytest.mark.parametrize(
    ("spec", "name", "is_run"),
    [
        ("command: {run: [echo, '${name}']}", "--all", False),
        ("command: {run: [echo, '${name}']}\n  scope: {name: ['*']}", "--all", False),
        ("command: {run: [echo, '${id.2}-${name}']}", "f", False),
        ("command: {run: [echo, '--${name}']}", "all", False),
        ("slurm: {submit: ['${name}']}", "--all", False),
        ("command: {run: [echo, '--${name}']}\n  scope: {name: [full]}", "full", True),
        ("command: {run: [echo, '--job=${name}', '-j${name}', '--', '${name}']}", "--all", True),
    ],
)
def test_a_value_cannot_become_an_option(target, spec, name, is_run):
    result = run(target, spec, name=name)
    assert result.ok == is_run
    assert ("would become the option" in result.answer) == (not is_run)


@pytest.mark.parametrize(
    ("scope", "fault"), [("{labels.namespace: [a]}", "does not list ${name}"), ("{nmae: [a]}", "unknown variable")]
)
def test_an_incomplete_or_misspelt_scope_is_rejected(scope, fault):
    action, faults = read_action(f"{HEAD}kubernetes: {{copy: true}}\n  scope: {scope}", "a.yaml")
    assert action is None
    assert fault in faults[0].render()


def test_only_an_action_with_unchecked_values_gets_a_warning(tmp_path):
    (tmp_path / "a.yaml").write_text(HEAD + "kubernetes: {copy: true}")
    done = finality("actions", "check", "a.yaml", folder=tmp_path)
    assert done.code == 0
    assert "has no scope" in done.err
    assert not scope_warning(action_of("command: {run: [echo, '${order}']}"))
    assert not scope_warning(action_of("command: {run: [echo, '${id}']}\n  scope: {id: ['*']}"))


def test_tokens_and_series_show_which_tenants_exist():
    notes = Notes()
    notes.put_note(
        note_key(TOKENS.kind, "1"),
        {"name": "ci", "hash": "", "role": "reader", "created": "1", "tenants": ["blue"]},
        1,
        0,
    )
    notes.put_note(note_key("series-names", "green"), {"names": []}, 1, 0)
    assert stored_tenants(notes, 1) == {"blue", "green"}
