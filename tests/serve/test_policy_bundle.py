"""A policy from a folder reaches its tenant's signed bundle, and leaves it when the folder is pruned."""

import io
import json
import subprocess
import tarfile
from urllib.request import urlopen

import pytest

from serve.served import write_config
from support.across_runs.dependent_runs import document
from support.command import finality
from support.waiting import until

pytestmark = pytest.mark.release
POLICY = """apiVersion: finality.dev/v1alpha1
kind: Policy
metadata: {name: spot}
spec: {scope: ["namespace:default"], actions: [{type: preemptible_fallback, timeout_sec: 3}]}
"""


def test_a_policy_enters_and_leaves_the_bundle(serve, stack1, tmp_path):
    def apply(*words):
        done = finality("--config", config, "apply", "-f", folder, *words, folder=tmp_path)
        assert done.code == 0, done
        return done.err

    def bundle():
        with urlopen(f"{site.url}/api/v1/opa/bundles/default") as answer:
            body = io.BytesIO(answer.read())
        with tarfile.open(fileobj=body) as archive:
            member = next(one for one in archive if one.name.endswith("data.json"))
            return json.load(archive.extractfile(member))["finality"]["default"]

    subprocess.run(["openssl", "genpkey", "-algorithm", "RSA", "-out", tmp_path / "key.pem"], check=True)
    config = write_config(tmp_path, stack1, more='[api]\nbundle_key_file = "key.pem"\n')
    site = serve(config)
    folder = tmp_path / "documents"
    site.logs("alerts_begin")
    folder.mkdir()
    (folder / "load.yaml").write_text(json.dumps(document("load", {"deadline": "1h"})))
    (folder / "spot.yaml").write_text(POLICY)
    assert "+ policy default/spot" in apply()
    policies = until(lambda: bundle()["policies"], "the policy in the bundle")
    assert policies["spot"]["spec"]["actions"][0]["timeout_sec"] == 3

    (folder / "spot.yaml").unlink()
    assert "policy" not in apply()
    assert "- policy default/spot" in apply("--prune")
    until(lambda: not bundle()["policies"], "the policy to leave the bundle")
    assert list(bundle()["contracts"]) == ["load"]
