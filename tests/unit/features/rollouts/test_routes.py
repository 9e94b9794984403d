"""The routes for rollouts and bundles keep tenants apart, and check what callers send."""

from __future__ import annotations

import io
import json
import tarfile
import time
from types import SimpleNamespace

import jwt
import msgspec
import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from litestar.testing import TestClient

from finality.api.backend.notes import NoteStore
from finality.api.caller_identity import Principal
from finality.api.http.app import build_app
from finality.api.http.change_stream import Changes
from finality.api.rollouts.signed_bundles import SignedBundles
from finality.core.errors import UsageError
from finality.core.log.commands import CommandRecord
from finality.core.notes import Notes, note_key
from finality.features.rollouts import commands
from finality.features.rollouts.documents import RolloutPlan
from finality.features.rollouts.rollout_state import Ledger
from finality.site.audit.actor import actor
from finality.site.audit.control_tail import GivenCommand
from support.across_runs.dependent_runs import contract
from support.api.api_case import api_dependencies

PRINCIPALS = {
    "operator": Principal("ops", "operator", frozenset({"default"})),
    "reader": Principal("worker", "reader", frozenset({"default"})),
    "foreign": Principal("other", "operator", frozenset({"other"})),
}


class Access:
    def principal(self, headers, cookies):
        return PRINCIPALS[headers.get("who", "reader")]


def write_key(file):
    key = ec.generate_private_key(ec.SECP256R1())
    form = serialization.PrivateFormat.PKCS8
    file.write_bytes(key.private_bytes(serialization.Encoding.PEM, form, serialization.NoEncryption()))
    return key.public_key()


@pytest.fixture(scope="module")
def api(tmp_path_factory):
    ledger = Ledger()
    noted = NoteStore()
    notes = Notes()
    key_file = tmp_path_factory.mktemp("key") / "key.pem"

    def give(build):
        ledger.take(GivenCommand(build(ledger.standing()), 1, actor()))

    def say(kind, ident, says, ends):
        notes.put_note(note_key(kind, ident), says, time.time_ns(), ends)
        noted.take(notes, time.time_ns())

    write_key(key_file)
    give(lambda _: CommandRecord(1, 1, "contract", document=msgspec.Raw(contract("load", {}).document)))
    parts = {"standing": ledger.standing, "change_rollout": give, "bundle_key_file": str(key_file)}
    index = SimpleNamespace(catching_up="")
    with TestClient(build_app(api_dependencies(index, Changes(), noted=noted, say=say, **parts), Access())) as client:
        client.give = give
        client.notes = notes
        client.key_file = key_file
        yield client


def test_only_an_operator_of_the_tenant_changes_a_rollout(api):
    api.give(commands.start(contract("load", {"deadline": "1h"}), RolloutPlan()))
    path = "/api/v1/rollouts/default/load"
    codes = [api.post(f"{path}/promote", headers={"who": who}).status_code for who in ("reader", "foreign", "operator")]
    assert codes == [403, 404, 204]
    assert api.get("/api/v1/rollouts", headers={"who": "foreign"}).json()["rollouts"] == []
    assert [api.post(f"{path}/abort", headers={"who": "operator"}).status_code for _ in range(2)] == [204, 404]
    (row,) = api.get("/api/v1/rollouts").json()["rollouts"]
    assert row["state"] == "aborted"
    assert row["percent"] == 20
    assert row["ended_by"] == "ops"


def test_a_bundle_is_cached_until_its_key_changes_and_is_hidden_from_other_tenants(api):
    path = "/api/v1/opa/bundles/default"
    known = {"If-None-Match": api.get(path).headers["etag"]}
    assert [api.get(path, headers=more).status_code for more in (known, {"who": "foreign"})] == [304, 404]
    api.key_file.write_text("half of a key")
    assert api.get(path, headers=known).status_code == 503
    public = write_key(api.key_file)
    with tarfile.open(fileobj=io.BytesIO(api.get(path, headers=known).content)) as archive:
        (token,) = json.load(archive.extractfile(".signatures.json"))["signatures"]
    signed = jwt.decode(token, jwt.Key.load(public, "ES256"), ["ES256"])
    assert {row["name"] for row in signed["files"]} == {".manifest", "data.json"}


def test_a_repeated_acknowledgement_is_not_stored_again(api):
    def report(revision, who="reader"):
        body = {"labels": {"id": "a", "app": "x" * 5_000}, "bundles": {"finality": {"active_revision": revision}}}
        return api.post("/api/v1/opa/status/default", json=body, headers={"who": who}).status_code

    current = api.get("/api/v1/opa/bundles/default").headers["etag"][1:17]
    assert [report("old"), report("old"), report("old", "foreign"), api.notes.changes] == [204, 204, 404, 1]
    assert [row["current"] for row in api.get("/api/v1/rollouts").json()["consumers"]] == [False]
    report(current)
    (row,) = api.get("/api/v1/rollouts").json()["consumers"]
    assert (row["current"], row["by"], len(row["labels"]["app"])) == (True, "worker", 100)


@pytest.mark.parametrize("content", [None, b"", b"\xff" * 99, b"-----BEGIN PUBLIC KEY-----\nAA==\n"])
def test_an_unusable_key_is_named_at_the_start(tmp_path, content):
    if content is not None:
        (tmp_path / "key.pem").write_bytes(content)
    with pytest.raises(UsageError, match=r"api\.bundle_key_file .*key\.pem"):
        SignedBundles(str(tmp_path / "key.pem"))
