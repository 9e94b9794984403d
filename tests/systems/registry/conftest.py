"""A real schema registry (Apicurio, through its Confluent-compatible API) and Confluent's own serializers."""

from __future__ import annotations

import json
import os
import subprocess
from contextlib import suppress
from pathlib import Path
from urllib.request import urlopen

import pytest

from finality.lab.stack.install.java import find_java
from finality.lab.stack.tcp_ports import choose_ports
from serve.conftest import serve
from support.servers.environments import clean_variables, programs_of
from support.systems.daemons import Daemons
from support.systems.maven_archive import unpacked

__all__ = ["serve"]

APICURIO = "io.apicurio:apicurio-registry-app:2.3.1.Final"
DIGEST = "be3a1b4358cf0e4a1b11a8a4dca04ea9c25f575fb70a9fc93d3f2df0f8fbbfd8"
PATH = "/apis/ccompat/v6"


class Registry:
    def __init__(self, port):
        self.port = port
        self.url = f"http://127.0.0.1:{port}{PATH}"

    def answers(self):
        with suppress(OSError), urlopen(f"{self.url}/subjects", timeout=5):
            return True
        return False

    def produce(self, servers, topic, form, records):
        """Send records with a real producer. form: a key of FORMS in produce_records.py."""
        script = Path(__file__).with_name("produce_records.py")
        command = [programs_of("serializers") / "python", script, servers, self.url, topic, form]
        done = subprocess.run(
            command, input=json.dumps(records), env=clean_variables(), capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stderr[-3000:]


@pytest.fixture(scope="session")
def registry(tmp_path_factory):
    (port,) = choose_ports(1)
    (jar,) = unpacked(APICURIO, "all", DIGEST).glob("*-runner.jar")
    options = ["-XX:TieredStopAtLevel=1", "-Xmx512m", "-Dquarkus.http.host=127.0.0.1", f"-Dquarkus.http.port={port}"]
    daemons = Daemons(tmp_path_factory.mktemp("registry"), clean_variables())
    made = Registry(port)
    try:
        daemons.start("registry", [find_java(os.environ), *options, "-jar", jar], made.answers)
        yield made
    finally:
        daemons.close()
