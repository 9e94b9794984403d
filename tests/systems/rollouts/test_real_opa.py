"""Open Policy Agent, built from its Go module, as the consumer of a real site's bundle."""

from __future__ import annotations

import io
import json
import os
import shutil
import subprocess
import tarfile
import time
from functools import partial
from urllib.request import Request, urlopen

import pytest

from serve.served import request, write_config
from support.across_runs.dependent_runs import document
from support.command import finality
from support.machine_lock import machine_lock
from support.servers.environments import HOME, conda_programs
from support.waiting import until

VERSION = "v1.22.4"
AWKWARD = "name != '<é&\u2028\u007f😀>'"  # Go and Python encode these characters differently by default.


@pytest.fixture(scope="module")
def opa():
    home = HOME / f"opa-{VERSION}"
    with machine_lock("opa"):
        if not (home / "opa").exists():
            go = shutil.which("go") or conda_programs("go", "1.27") / "go"
            words = [go, "install", "-gcflags=all=-N -l", f"github.com/open-policy-agent/opa@{VERSION}"]
            subprocess.run(words, env={**os.environ, "GOBIN": str(home), "CGO_ENABLED": "0"}, check=True, timeout=1_200)
    return home / "opa"


def run_in(folder, *words):
    return subprocess.run(words, cwd=folder, capture_output=True, text=True, timeout=60, check=False)


def settings_of(site, algorithm, public):
    polling = {"long_polling_timeout_seconds": 60, "min_delay_seconds": 600, "max_delay_seconds": 600}
    return {
        "labels": {"app": "billing"},
        "services": {"finality": {"url": f"{site.url}/api/v1/opa", "credentials": {"bearer": {"token": site.token}}}},
        "keys": {"finality": {"algorithm": algorithm, "key": public}},
        "bundles": {"finality": {"resource": "bundles/default", "polling": polling, "signing": {"keyid": "finality"}}},
        "status": {"service": "finality", "partition_name": "default"},
    }


def check_tampering(opa, site, tmp_path, algorithm):
    with urlopen(
        Request(f"{site.url}/api/v1/opa/bundles/default", headers={"Authorization": f"Bearer {site.token}"})
    ) as answer:
        body = io.BytesIO(answer.read())
    with tarfile.open(fileobj=body) as archive:
        archive.extractall(tmp_path / "bundle", filter="data")
    check = (opa, "build", "--bundle", "bundle", "--verification-key", "public.pem", "--signing-alg", algorithm)
    signed = tmp_path / "bundle" / "data.json"

    def verified():
        with tarfile.open(tmp_path / "packed.tar.gz", "w:gz") as archive:
            for file in (tmp_path / "bundle").iterdir():
                archive.add(file, file.name)
        return run_in(tmp_path, *check[:3], "packed.tar.gz", *check[4:], "--signing-key", "key.pem")

    assert verified().returncode == 0
    signed.write_text(signed.read_text().replace('"1h"', '"9h"'))
    assert "digest mismatch" in "".join((done := verified()).stdout + done.stderr)


@pytest.mark.parametrize(
    ("algorithm", "key_options"), [("ES256", ("EC", "-pkeyopt", "ec_paramgen_curve:P-256")), ("RS256", ("RSA",))]
)
def test_opa_activates_the_bundle_acknowledges_it_and_rejects_a_tampered_one(
    opa, serve, stack1, tmp_path, algorithm, key_options
):
    tool = partial(run_in, tmp_path)

    def command(*words):
        done = finality("--config", config, *words, folder=tmp_path)
        assert done.code == 0, done
        return done

    def change(*words, deadline):
        spec = {"deadline": deadline, "predicates": [{"name": "odd", "cel": AWKWARD}]}
        (tmp_path / "c.yaml").write_text(
            json.dumps(document("load", spec), ensure_ascii=False)
            .replace("\u2028", "\\u2028")
            .replace("\x7f", "\\u007f")
        )
        command(*words, "c.yaml")

    tool("openssl", "genpkey", "-algorithm", *key_options, "-out", "key.pem")
    tool("openssl", "pkey", "-in", "key.pem", "-pubout", "-out", "public.pem")
    config = write_config(tmp_path, stack1, more='[api]\nbundle_key_file = "key.pem"\n')
    site = serve(config)
    site.logs("alerts_begin")
    change("contracts", "apply", deadline="1h")
    site.token = command(
        "api", "token", "add", "--name", "worker", "--role", "reader", "--tenant", "default"
    ).out.strip()
    until(lambda: request(f"{site.url}/api/v1/jobs")[0] == 401, "the token")
    (tmp_path / "opa.json").write_text(json.dumps(settings_of(site, algorithm, (tmp_path / "public.pem").read_text())))
    address = f"unix://{tmp_path.name[-8:]}.sock"
    log = tmp_path / "opa.log"
    words = [opa, "run", "--server", "--skip-version-check", "--addr", address, "-c", "opa.json", "-l", "debug"]

    def loaded():
        found = tool("curl", "-s", "--unix-socket", address[7:], "http://opa/v1/data/finality/default/contracts/load")
        return json.loads(found.stdout or "{}").get("result", {})

    def acknowledged():
        return next((row for row in site.get("rollouts")["consumers"] if row["current"]), None)

    with log.open("w") as out, subprocess.Popen(words, cwd=tmp_path, stdout=out, stderr=out) as process:
        try:
            assert until(loaded, log.read_text)["spec"]["predicates"][0]["cel"] == AWKWARD
            first = until(acknowledged, log.read_text)
            change("rollouts", "start", "--history", "none", deadline="2h")
            canary = until(lambda: loaded().get("canary"), log.read_text)
            activated_ms = time.time_ns() // 10**6
            second = until(
                lambda: (row := acknowledged()) and row["revision"] != first["revision"] and row, log.read_text
            )
        finally:
            process.kill()
    assert canary["percent"] == 5
    assert canary["spec"]["deadline"] == "2h"
    assert second["seen_ms"] - activated_ms < 2_000
    assert (
        f"app=billing version={VERSION[1:]}  default  {second['revision']}  current"
        in command("rollouts", "status").out
    )

    check_tampering(opa, site, tmp_path, algorithm)
