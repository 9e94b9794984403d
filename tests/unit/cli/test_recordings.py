"""What a person sees when something is wrong, word by word. The demo and a proof: `tests/stack/test_demo.py`."""

from __future__ import annotations

import socket
import sys
from pathlib import Path

from support.records.mapped_files import SHIPPED
from support.terminal import Terminal, golden_and_actual

FINALITY = [sys.executable, "-m", "finality"]


def shown(folder: Path, *sessions: tuple[str, ...]) -> str:
    """Commands one after the other on a terminal, each with its prompt, as a person would copy them out of it."""
    text = ""
    for words in sessions:
        terminal = Terminal([*FINALITY, *words], folder)
        try:
            code = terminal.end()
            text += f"$ finality {' '.join(words)}\n{terminal.output}[{code}]\n"
        finally:
            terminal.close()
    return text


def test_failed_start_output_matches_the_golden_file(tmp_path: Path) -> None:
    with socket.socket() as holder:
        holder.bind(("127.0.0.1", 0))
        holder.listen()
        port = str(holder.getsockname()[1])
        said = shown(tmp_path, ("jobs", "list"), ("stack", "up", "--port", port), ("stack", "status"))
    golden, seen = golden_and_actual("start", said)
    assert golden == seen


def test_contract_fault_output_matches_the_golden_file(tmp_path: Path) -> None:
    text = (SHIPPED / "contracts" / "models.yaml").read_text("utf-8")
    for right, wrong in (("≥ 0.92", "good"), ("1200 req/s", "1200 rps"), ("3h", "3 hrs"), ("deadline:", "deadlin:")):
        assert right in text
        text = text.replace(right, wrong)
    (tmp_path / "models.yaml").write_text(text)
    said = shown(tmp_path, ("contracts", "check", "models.yaml"), ("contracts", "apply", "models.yaml"))
    golden, seen = golden_and_actual("contract", said)
    assert golden == seen
