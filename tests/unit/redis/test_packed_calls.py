"""Calls of scripts go over the wire exactly as the client library would write them."""

from __future__ import annotations

import pytest
from redis.connection import Connection

from finality.redis.server_connection import Call, Script, _packed


@pytest.mark.parametrize("is_loaded", [False, True])
def test_packed_call_matches_client_library_bytes(is_loaded):
    script = Script.of("return 1")
    head = ("EVALSHA", script.digest) if is_loaded else ("EVAL", script.text)
    arguments = ("", "1,20", "é\r\n", "x" * 9_000)
    command = (*head, "1", "kéy", *arguments)
    call = Call(script, "kéy", arguments[:2], [text.encode() for text in arguments[2:]])
    assert _packed(call, is_loaded) == b"".join(Connection().pack_commands([command]))
