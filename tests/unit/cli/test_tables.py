"""Tables for people: what they copy from the first column stays whole while there is room, and apart always."""

from __future__ import annotations

import os
import sys

import pytest
from rich.cells import cell_len

from finality.cli.output import show_table

KEY = "default/canonical/default/train/nightly-3"
COLUMNS = 100


@pytest.fixture
def on_terminal(monkeypatch, capsys):
    monkeypatch.setenv("COLUMNS", str(COLUMNS))
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setenv("NO_COLOR", "1")

    def shown(*rows):
        monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
        show_table(("job", *["more"] * (len(rows[0]) - 1)), rows)
        return capsys.readouterr().out.splitlines()[1:]

    return shown


@pytest.mark.parametrize("unmet", ["phase", "metrics.accuracy, metrics.rows, phase, predicates.enough_rows, runTime"])
def test_job_key_is_not_truncated(unmet, on_terminal):
    [line] = on_terminal((KEY, "SUCCEEDED", "SATISFIED", unmet))
    assert line.startswith(f"{KEY}  SUCCEEDED  SATISFIED  ")
    assert len(line) <= COLUMNS


def test_remarks_are_truncated_before_the_key(on_terminal):
    [line] = on_terminal((KEY, "2026-03-10 02:30", "SUCCEEDED", "VIOLATED", "metrics.accuracy, metrics.throughput"))
    assert line.startswith(f"{KEY}  2026-03-10 02:30  SUCCEEDED  VIOLATED  ")
    assert len(line) == COLUMNS


def test_a_key_that_is_longer_than_the_table_is_cut_in_its_middle(on_terminal):
    [line] = on_terminal((KEY * 3, "x" * 200))
    assert len(line) <= COLUMNS
    assert line.startswith(KEY[:10])


def test_truncation_never_makes_two_keys_identical(on_terminal):
    keys = [f"{KEY}/{middle}/{KEY}/{KEY}" for middle in ("scoring", "training")]
    assert [line.split()[0] for line in on_terminal(*[(key, "FAILED") for key in keys])] == keys


def test_piped_output_is_not_truncated(capsys):
    show_table(("job", "not met"), [(KEY * 5, "x" * 200), ("a", "b")])
    assert capsys.readouterr().out.splitlines()[1] == f"{KEY * 5}  {'x' * 200}"


def test_wide_characters_are_aligned_and_cut_by_their_width(on_terminal):
    lines = on_terminal(("日本語", 7, "界" * 100), ("abc", 12, "short"))
    assert lines[0].startswith("日本語     7  界")
    assert lines[1] == "abc       12  short"
    assert cell_len(lines[0]) <= COLUMNS


@pytest.mark.parametrize(
    ("variables", "is_terminal", "is_coloured"),
    [({}, True, True), ({}, False, False), ({"NO_COLOR": "1"}, True, False), ({"TERM": "dumb"}, True, False)],
)
def test_only_a_terminal_that_wants_colours_gets_them(monkeypatch, capsys, variables, is_terminal, is_coloured):
    monkeypatch.setattr(os, "environ", {"TERM": "xterm"} | variables)
    monkeypatch.setattr(sys.stdout, "isatty", lambda: is_terminal)
    show_table(("outcome", "job"), [("EXPIRED", "a"), ("open", "b")])
    expired = "\x1b[31mEXPIRED\x1b[0m" if is_coloured else "EXPIRED"
    assert capsys.readouterr().out.splitlines()[1:] == [f"{expired}  a", "open     b"]
