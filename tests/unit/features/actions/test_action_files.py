"""Faults of action files: which one, where, what to do."""

from __future__ import annotations

from pathlib import Path

import pytest

from finality.core.errors import UsageError
from finality.features.actions.action_file import read_action, read_actions

HEAD = "apiVersion: finality.dev/v1alpha1\nkind: Action\nmetadata: {name: rerun}\n"


@pytest.mark.parametrize(
    ("spec", "line", "words"),
    [
        ("spec: {}", 4, "specifies no target"),
        ("spec:\n  http: {url: http://x/}\n  command: {run: [x]}", 4, "specifies http, command"),
        ("spec:\n  http: {url: 'http://x/${ide}'}", 5, "unknown variable ${ide}"),
        ("spec:\n  htp: {url: http://x/}", 5, "did you mean"),
        ("spec:\n  http: {url: x}", 5, "http://"),
        ("spec:\n  http: {url: http://x/, idempotent: perhaps}", 5, "true or false"),
        ("spec:\n  airflow: {url: http://x/, token: {env: T}}", 5, "nothing to do"),
        ("spec:\n  airflow: {url: http://x/, trigger: {dag: d}}", 5, "token, login"),
        ("spec:\n  http: {url: http://x/, token: {}}", 5, "secret without a source"),
    ],
)
def test_each_error_has_its_line_number_and_advice(spec: str, line: int, words: str) -> None:
    action, faults = read_action(HEAD + spec + "\n", "rerun.yaml")
    assert action is None
    said = faults[0].render()
    assert words in said, said
    assert said.startswith(f"rerun.yaml:{line}: "), said


def test_a_folder_may_contain_contracts_but_no_duplicate_action_names(tmp_path: Path) -> None:
    good = HEAD + "spec: {command: {run: [x]}}\n"
    (tmp_path / "a.yaml").write_text(good)
    (tmp_path / "contract.yaml").write_text("apiVersion: finality.dev/v1alpha1\nkind: StatefulJob\n")
    assert list(read_actions(tmp_path)) == [("default", "rerun")]
    (tmp_path / "b.yaml").write_text(good)
    with pytest.raises(UsageError, match=r"b\.yaml: another action is already named 'rerun'"):
        read_actions(tmp_path)


def test_a_timeout_is_written_like_a_duration_in_a_contract():
    action, _ = read_action(HEAD + "spec: {command: {run: [x]}, timeout: PT1.5M}\n", "rerun.yaml")
    assert action.spec.timeout == "1m30s"
