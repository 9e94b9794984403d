"""The line that is picked from the real output of failing programs, which `record.sh` in its folder has captured."""

from pathlib import Path

import pytest

from finality.core.error_excerpt import end_with_error, start_with_error
from finality.core.error_line import OMITTED, error_line, in_original_order
from finality.core.event import MAX_MESSAGE, Event
from finality.sources.event_rules import EventRules, RuleSettings

FOLDER = Path(__file__).parents[2] / "data" / "error-output"
EXPECTED = {
    "dbt-compilation": "Compilation Error: Model 'model.shop.orders' (models/orders.sql) depends on a node named "
    "'payments' which was not found",
    "dbt-model": "Runtime Error in model orders: Catalog Error: Table with name raw_orders does not exist!",
    "dbt-test": "Failure in test not_null_orders_id: Got 1 result, configured to fail if != 0",
    "go-deadlock": "fatal error: all goroutines are asleep - deadlock!",
    "go-log": "open orders.csv: no such file or directory",
    "go-nil": "panic: runtime error: invalid memory address or nil pointer dereference",
    "go-panic": "panic: runtime error: index out of range [3] with length 0",
    "java-cause": 'java.lang.NumberFormatException: For input string: "n/a"',
    "java-deep": "java.lang.IllegalStateException: the account tree has a cycle",
    "node-cause": "RangeError: the batch has 0 rows",
    "node-file": "Error: ENOENT: no such file or directory, open 'orders.csv'",
    "node-module": "Error: Cannot find module './settings'",
    "node-type": "TypeError: Cannot read properties of undefined (reading 'name')",
    "psql-connection": 'psql: error: connection to server on socket "/srv/jobs/.s.PGSQL.5432" failed: '
    "No such file or directory",
    "psql-table": 'psql:job.sql:2: ERROR:  relation "orders" does not exist',
    "psql-transaction": 'psql:job.sql:3: ERROR:  duplicate key value violates unique constraint "orders_pkey"',
    "python-chained": "RuntimeError: the export of orders is missing",
    "python-exit": "the partition for today is empty",
    "python-group": "ValueError: orders has no primary key",
    "python-key": "KeyError: 'quantity'",
    "python-lines": 'UndefinedTable: relation "orders" does not exist',
    "python-logging": "ValueError: invalid literal for int() with base 10: 'n/a'",
    "python-syntax": "SyntaxError: invalid syntax. Perhaps you forgot a comma?",
    "python-warnings": "ZeroDivisionError: division by zero",
    "rust-backtrace": "the ledger is off by 3 cents",
    "rust-panic": "the row count is a number: ParseIntError { kind: InvalidDigit }",
    "rust-result": 'Error: Os { code: 2, kind: NotFound, message: "No such file or directory" }',
    "shell-make": "ModuleNotFoundError: No module named 'pandsa'",
    "shell-missing": "job.sh: 4: pg_dumb: not found",
    "shell-tar": "tar: orders: Cannot stat: No such file or directory",
    "shell-trace": "cp: cannot stat 'orders.csv': No such file or directory",
}
RM = "rm: cannot remove 'old.lock': No such file or directory"
QUOTA = "upload rejected: quota exceeded for bucket backups"
NAMES = sorted(path.stem for path in FOLDER.glob("*.txt"))


def output_of(name):
    return (FOLDER / f"{name}.txt").read_text().strip()


@pytest.mark.parametrize("name", NAMES)
def test_the_error_of_a_real_program_is_picked(name):
    assert error_line(output_of(name)) == EXPECTED[name]


@pytest.mark.parametrize("name", NAMES)
def test_output_that_an_earlier_release_has_reordered_gives_the_same_error(name):
    earlier, _, last = output_of(name).rpartition("\n")
    stored = f"{last.strip()}\n\nEarlier output:\n{earlier.rstrip()}" if earlier else last
    assert error_line(stored) == EXPECTED[name]
    assert in_original_order(stored).split() == output_of(name).split()


@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize("limit", [256, 1_024])
@pytest.mark.parametrize("shorten", [start_with_error, end_with_error])
def test_an_excerpt_keeps_the_error_and_the_order_of_the_lines(name, limit, shorten):
    output = "copied a batch\n" * 100 + output_of(name)
    excerpt = shorten(output, limit)
    assert len(excerpt) <= limit
    assert error_line(excerpt) == EXPECTED[name]
    remaining = iter(output.split("\n"))
    assert all(line in remaining for line in excerpt.split("\n") if line != OMITTED)


@pytest.mark.parametrize(
    ("message", "expected"),
    [
        ("", ""),
        (" \n\n", ""),
        ("one\ntwo", "two"),
        ("a\x00b\u202ec", "a b c"),
        ("x" * 500, "x" * 199 + "…"),
        ("ERROR: retrying\nThe command timed out after 5m.", "The command timed out after 5m."),
        ("ERROR: retrying\nThe command was ended by signal 9.", "The command was ended by signal 9."),
        ("fatal error: out of memory\nThe command was ended by signal 6.", "fatal error: out of memory"),
        ("ERROR: retrying\n" + "copied a table\n" * 20 + "cannot lock the ledger\nbye", "cannot lock the ledger"),
        ("copied 3 tables with 0 errors\nthe quota is used up", "the quota is used up"),
        ("copying the ledger\nBackup failed", "Backup failed"),
        (f"{RM}\nuploading\n{QUOTA}", QUOTA),
        (f"job.sh: 2: figlet: not found\n{QUOTA}", QUOTA),
        (f"{QUOTA}\n{RM}", RM),
        (f"{RM}\ncleaning up", RM),
        (f"{RM}\nBackup failed", RM),
        (f"ERROR: open x: permission denied\n{QUOTA}", "ERROR: open x: permission denied"),
        ("cannot lock the ledger\nBackup failed", "cannot lock the ledger"),
        ("the quota is used up\nexit status 1", "the quota is used up"),
        ("WARN could not reach the cache\nthe quota is used up", "the quota is used up"),
    ],
)
def test_the_error_line_is_picked_from_other_message_formats(message, expected):
    assert error_line(message) == expected


def test_ingest_keeps_the_error_of_a_long_traceback():
    message = "Traceback (most recent call last):\n" + '  File "job.py", line 1, in f\n    f()\n' * 100 + "KeyError: 1"
    event = EventRules("canonical", RuleSettings()).apply(Event(job="a/b/c/d/e", phase="FAILED", message=message))
    assert len(event.message) <= MAX_MESSAGE
    assert error_line(event.message) == "KeyError: 1"
