"""Real Spark with its OpenLineage listener, configured and launched with the blocks of the manual."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path

import pytest

from finality.lab.stack.tcp_ports import choose_ports
from support.servers.environments import clean_variables, conda_programs, programs_of
from support.systems.collecting_site import collecting_site
from support.systems.maven_archive import jar
from support.tree import PACKAGE, ROOT
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer

JARS = {
    "io.openlineage:openlineage-spark_2.12:1.53.0": "9fe28ee2e5b2cb535cd51b6572394bddeb684bf0c58650a698cf7724ce62d94d",
    "org.apache.kafka:kafka-clients:4.3.1": "52501b7b47510c66f898871adaf6d2968ab7246561d44ced43643a8a587f0b36",
}
SMALL_AND_LOCAL = """\
spark.master local[1]
spark.ui.enabled false
spark.driver.host 127.0.0.1
spark.driver.bindAddress 127.0.0.1
spark.sql.shuffle.partitions 2
spark.driver.extraJavaOptions -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
"""


def block_of(page, language, word):
    blocks = re.findall(rf"^```{language}\n(.*?)^```$", (ROOT / "docs/sources" / page).read_text("utf-8"), re.M | re.S)
    (found,) = [block for block in blocks if word in block]
    return found


class Company:
    """A site with an API and a webhook, and a machine that submits Spark applications."""

    def __init__(self, site, webhook, folder, bootstrap):
        self.site = site
        self.webhook = webhook
        self.folder = folder
        self.bootstrap = bootstrap
        port, stream_port = choose_ports(2)
        token = site.finality.command("api", "token", "add", "--name=spark", "--role=producer", "--tenant=default")
        site.start("api", "--listen", f"127.0.0.1:{port}")
        site.start("validator", "--listen", f"127.0.0.1:{stream_port}")
        site.finality.apply(block_of("SPARK.md", "yaml", "StatefulJob"))
        for coordinates, digest in JARS.items():
            (folder / (path := jar(coordinates, digest)).name).symlink_to(path)
        shutil.copy(Path(__file__).with_name("spark_application.py"), folder / "nightly.py")
        self.settings = self.localized(block_of("SPARK.md", "properties", "spark.")) + SMALL_AND_LOCAL
        self.variables = {name: value for name, value in clean_variables().items() if "SPARK" not in name} | {
            "FINALITY_SPOOL": str(folder / "spool"),
            "FINALITY_TOKEN": token.strip(),
            "FINALITY_URL": f"http://127.0.0.1:{port}",
            "JAVA_HOME": str(conda_programs("openjdk", "17").parent),
            "PATH": os.pathsep.join([str(programs_of("spark")), str(Path(sys.executable).parent), os.environ["PATH"]]),
            "PYTHONPATH": str(PACKAGE.parent),
            "SPARK_CONF_DIR": str(folder),
            "SPARK_LOCAL_IP": "127.0.0.1",
        }
        until(lambda: "api at primary is running" in site.daemons.log("api"), site.daemons.logs)

    def localized(self, text):
        """A block of the manual with this test's folder, broker and topic."""
        namespace = re.search(r'^namespace = "(.*)"', self.site.finality.config.read_text(), re.M)[1]
        text = text.replace("finality.raw.", f"{namespace}.raw.").replace("kafka:9092", self.bootstrap)
        return text.replace("/opt/openlineage", str(self.folder))

    def run(self, command, exit_code, expected, settings="", **variables):
        """Run a command, and wait until its jobs have these outcomes. Returns the jobs and the new notifications."""
        earlier = self.site.jobs().keys()
        told = len(self.webhook.bodies)
        (self.folder / "spark-defaults.conf").write_text(settings or self.settings)
        options = {"cwd": self.folder, "env": self.variables | variables, "capture_output": True, "text": True}
        done = subprocess.run(["sh", "-c", command], check=False, **options)
        assert done.returncode == exit_code, (done.stderr[-3000:], done.stdout[-3000:])

        def jobs():
            return [job for key, job in self.site.jobs().items() if key not in earlier]

        def outcomes():
            return sorted((job["series"].rpartition(".out_")[2], job["outcome"]) for job in jobs())

        until(lambda: outcomes() == sorted(expected), lambda: f"{outcomes()}: {done.stderr[-5000:]}")
        until(lambda: not exit_code or len(self.webhook.bodies) > told, self.site.daemons.logs)
        time.sleep(6)  # A further opening would have been sent by now.
        return jobs(), [body["data"] for body in self.webhook.bodies[told:] if body["type"].endswith(".opened")]

    def run_wrapped(self, name, steps, exit_code, queries):
        command = block_of("SPARK.md", "sh", "spark-submit").strip().replace("--name nightly", f"--name {name}")
        outcome = "VIOLATED" if exit_code else "SATISFIED"
        jobs, openings = self.run(
            f"{command} {steps}", exit_code, [(name, outcome), ("spark.nightly", outcome), *queries]
        )
        (launcher,) = [job["key"] for job in jobs if job["series"] == name]
        parents = {self.site.job(job["key"])["history"][-1].get("parent") for job in jobs if job["key"] != launcher}
        assert parents == {launcher}
        return openings


@pytest.fixture(scope="module")
def company(stack1, tmp_path_factory):
    folder = tmp_path_factory.mktemp("spark")
    with closing(WebhookServer(lambda: int(time.time() * 1000))) as webhook:
        receiver = f'[alerts.receivers.team]\nkind = "webhook"\nurl = "{webhook.url}"\nkey = "{SECRET}"\n'
        receiver += 'causes = ["VIOLATED", "UNPROVEN"]\n'
        with collecting_site(stack1, folder, receiver, PYTHONPATH=str(PACKAGE.parent)) as site:
            yield Company(site, webhook, folder, stack1.primary.bootstrap)


def test_an_error_that_the_application_catches_pages_nobody(company):
    assert company.run_wrapped("nightly", "write 'error?'", 0, [("orders", "SATISFIED"), ("ledger", "VIOLATED")]) == []


@pytest.mark.parametrize(
    ("name", "steps", "queries", "error"),
    [
        ("nightly", "error", [("ledger", "VIOLATED")], "the ledger does not balance"),
        ("shuffle", "shuffle", [("totals", "SATISFIED")], "an account has too many rows"),
        ("later", "later", [("ranges", "SATISFIED")], "a late row is wrong"),
        ("exists", "write exists", [("orders", "SATISFIED")] * 2, "[PATH_ALREADY_EXISTS]"),
        ("missing", "missing", [], "[PATH_NOT_FOUND]"),
    ],
    ids=["error", "shuffle", "later", "exists", "missing"],
)
def test_a_crash_is_one_incident_with_its_error_whatever_the_listener_says(company, name, steps, queries, error):
    (opening,) = company.run_wrapped(name, steps, 1, queries)
    assert name in opening["summary"], opening
    assert error in opening["summary"], opening


def test_a_failed_query_counts_without_the_wrapper_and_with_the_java_clients_file(company):
    """The file is the one that the manual gives for Flink, whose listener uses the same client."""
    file = company.folder / "java-client.yml"
    file.write_text(company.localized(block_of("openlineage.md", "yaml", "topicName")))
    settings = re.sub(r"spark\.openlineage\.transport\..*\n", "", company.settings)
    expected = [("spark.nightly", "VIOLATED"), ("ledger", "VIOLATED")]
    _, (opening,) = company.run("spark-submit nightly.py error", 1, expected, settings, OPENLINEAGE_CONFIG=str(file))
    assert "the ledger does not balance" in opening["summary"], opening
