"""Calls of scripts go over the wire exactly as the client library would write them."""

from __future__ import annotations

import pytest
from redis.connection import Connection

from finality.core.results.job_table import JobRow
from finality.redis.read_model_store import _arguments
from finality.redis.server_connection import Call, Script, _packed


@pytest.mark.parametrize("is_loaded", [False, True])
def test_packed_call_matches_client_library_bytes(is_loaded):
    script = Script.of("return 1")
    rows = [JobRow(b"a", (1, 20), "é\r\n".encode()), JobRow(b"b", (), b""), JobRow(b"c", (1, 20), b"x" * 9_000)]
    head = ("EVALSHA", script.digest) if is_loaded else ("EVAL", script.text)
    command = (*head, "1", "kéy", "", "2", "a", "1,20", "é\r\n", "b", "+", "", "c", "1,20", "x" * 9_000)
    call = Call(script, "kéy", ("", "2"), _arguments(rows))
    assert _packed(call, is_loaded) == b"".join(Connection().pack_commands([command]))
