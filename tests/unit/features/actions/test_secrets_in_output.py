"""The output of actions, the log and the audit trail hold no secrets."""

import io
from contextlib import closing

import pytest

from finality.features.actions.request_history import orders_in
from finality.runtime.log_lines import lines_to
from finality.site.audit.changes import change_of
from support.api.order_case import ExecutorCase, action_of, enqueue_request


@pytest.mark.parametrize("script", ["set -x; test -z $DB", "printenv DB; printf %0290d 0"])
def test_a_secret_in_the_output_of_a_command_is_masked(script, monkeypatch, tmp_path):
    monkeypatch.setenv("DB_LOGIN", "correct-horse-battery")
    (tmp_path / "run").write_text(script)
    action = action_of(f"command: {{run: [sh, {tmp_path}/run], env: {{DB: {{env: DB_LOGIN}}}}}}")
    with closing(ExecutorCase(action, commands=("sh",))) as case:
        ident = enqueue_request(case, 1)
        case.run(case.begin(), 1)
        answer = orders_in(case.notes.notes, case.now)[ident].answer
    assert "battery" not in answer
    assert "***" in answer


def test_the_log_masks_a_secret_that_is_not_configured():
    lines_to(stream := io.StringIO(), "json", "info")("info", "order", "https://u:hunter2@h failed", {})
    assert "https://u:***@h failed" in stream.getvalue()


def test_the_trail_shows_that_a_long_password_changed_but_no_part_of_it():
    old, new = ({"livenessProbe": f"https://u:{letter * 300}@h"} for letter in "ab")
    change = change_of(old, new, id="1", at=1, by="ann", kind="contract", tenant="acme", name="x")
    assert change.lines == ["livenessProbe: https://u:***@h -> https://u:***@h"]
