"""The installation commands of CLIENT.md give a working client without the dependencies of the services."""

from __future__ import annotations

import pytest

from manual.pages import blocks, copy_source, user_shell

pytestmark = pytest.mark.release


def test_the_client_can_be_installed_with_one_dependency(tmp_path):
    copy_source(tmp_path)
    with user_shell(tmp_path) as shell:
        lines = [line for block in blocks("reference/CLIENT.md") for line in block.lines]
        for line in ("python -m venv env", "source env/bin/activate", *lines, "python -c 'import finality.client'"):
            assert shell.run(line) == 0, f"{line}\n{shell.output()}"
        assert shell.run("python -c 'import confluent_kafka'") == 1
