"""Real servers that behave like rented ones. To try them by hand, run this file with an empty folder as its argument.

Both Kafka clusters have a topic policy, and make their clients log in again every few seconds. `primary` accepts the
tokens of Amazon's signer, and `dr` those of OpenID Connect. Redis is a cluster with TLS that redirects to IP addresses
for which it has no certificate. PostgreSQL is behind PgBouncer in transaction mode.
"""

import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from ssl import VERIFY_X509_STRICT
from urllib.parse import urlsplit

import psycopg
import redis

from clusters.secured import Authority
from finality.lab.stack import Stack
from finality.lab.stack.broker import SMALL_JVM
from finality.lab.stack.tcp_ports import HOST, choose_ports
from support.engine.installing import PATH, install_packages
from support.servers.kafka_programs import jars_of, java_command
from support.servers.postgres import Postgres
from support.servers.stack_fixture import DEADLINE_S, FEW_THREADS
from support.systems.daemons import Daemons
from support.tree import ROOT
from support.waiting import until
from systems.managed.token_provider import TOKEN_S, TokenProvider

# The package redis-server would replace Valkey in all other tests. The program redis-check-rdb is the same file.
_PACKAGES = {"pgbouncer": "pgbouncer", "redis-check-rdb": "redis-tools"}
_SESSION_MS = 8_000
_SLOTS = 16_384
_FINALITY = f"""from aws_msk_iam_sasl_signer import MSKAuthTokenProvider
from finality.cli.main import run

if __name__ == "__main__":
    MSKAuthTokenProvider.DEFAULT_TOKEN_EXPIRY_SECONDS = {TOKEN_S}
    run()
"""


class ManagedServers:
    """`command` runs this checkout's `finality` with short IAM tokens, and needs the environment `variables`."""

    def __init__(self, folder):
        self.folder = folder
        self._held = ExitStack()
        self._daemons = self._held.enter_context(closing(Daemons(folder, {"PATH": PATH})))
        try:
            self._start()
        except BaseException:
            self.close()
            raise

    def close(self):
        self._held.close()

    def write_config(self, namespace, more=""):
        """The path of a new configuration with both sites."""
        login = {"security.protocol": "SASL_PLAINTEXT"}
        oidc = {"method": "oidc", "client.id": "finality", "client.secret": "a-client-secret"}
        oidc["token.endpoint.url"] = f"{self.tokens.url}/token"
        logins = {
            "primary": {"sasl.mechanism": "AWS_MSK_IAM"},
            "dr": {"sasl.mechanism": "OAUTHBEARER"} | {f"sasl.oauthbearer.{key}": text for key, text in oidc.items()},
        }
        text = f'namespace = "{namespace}"\n[index]\nurl = "{self.pooler_url}/postgres"\n'
        for site, port in self._login_ports.items():
            options = {"bootstrap.servers": f"{HOST}:{port}"} | login | logins[site]
            text += f'[sites.{site}.redis]\nurl = "{self.redis_url}"\nca_file = "{self.authority.file}"\n'
            text += f"[sites.{site}.kafka]\n" + "".join(
                f'"{key}" = {json.dumps(one)}\n' for key, one in options.items()
            )
        path = self.folder / f"{namespace}.toml"
        path.write_text(text + more)
        return path

    def _start(self):
        if missing := [package for program, package in _PACKAGES.items() if not shutil.which(program, path=PATH)]:
            install_packages(missing)
        self.tokens = self._held.enter_context(closing(TokenProvider(self.folder)))
        self._start_kafka()
        self._start_redis()
        self._start_postgres()
        (self.folder / "web-identity").write_text("a-web-identity-token")
        (self.folder / "finality").write_text(_FINALITY)
        self.command = [sys.executable, str(self.folder / "finality")]
        self.variables = {
            "PATH": os.environ["PATH"],
            "HOME": str(self.folder),
            "PYTHONPATH": str(ROOT / "services"),
            "PGPASSWORD": self.postgres.password,
            "AWS_REGION": "eu-west-1",
            "AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/finality",
            "AWS_WEB_IDENTITY_TOKEN_FILE": str(self.folder / "web-identity"),
            "AWS_ENDPOINT_URL": self.tokens.url,
            "AWS_EC2_METADATA_DISABLED": "true",
        }

    def _start_kafka(self):
        """The stack prepares the brokers, which then start again with the policy and a listener for logins."""
        jars = jars_of()
        classes = compile_plugins(self.folder, jars)
        stack = Stack.start(self.folder, "stack", overrides=FEW_THREADS, deadline_s=DEADLINE_S, tied=True)
        self.stack = self._held.enter_context(stack)
        daemons = self._held.enter_context(closing(Daemons(self.folder, {"PATH": PATH})))
        self._login_ports = dict(zip(("primary", "dr"), choose_ports(2), strict=True))
        stack.redis.stop()
        for broker in stack.every_broker:
            broker.stop()
            settings = self.folder / f"{broker.name}.properties"
            settings.write_text("".join(f"{name}={value}\n" for name, value in self._settings_of(broker).items()))
            command = java_command([*jars, classes], self.folder, "kafka.Kafka", str(settings), jvm=SMALL_JVM)
            daemons.start(broker.name, ["setpriv", "--pdeathsig=KILL", *command])
        for broker in stack.every_broker:
            until(broker.question(1), lambda: f"the brokers: {daemons.logs()}", timeout_s=DEADLINE_S)

    def _settings_of(self, broker):
        settings = broker.settings()
        for name in ("listeners", "advertised.listeners"):
            settings[name] += f",LOGIN://{HOST}:{self._login_ports[broker.site]}"
        settings["listener.security.protocol.map"] += ",LOGIN:SASL_PLAINTEXT"
        settings["create.topic.policy.class.name"] = "TopicPolicy"
        settings["listener.name.login.sasl.enabled.mechanisms"] = "OAUTHBEARER"
        prefix = "listener.name.login.oauthbearer."
        settings[f"{prefix}connections.max.reauth.ms"] = _SESSION_MS
        settings[f"{prefix}sasl.jaas.config"] = (
            "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
            'unsecuredLoginStringClaim_sub="broker";'
        )
        if broker.site == "primary":
            settings[f"{prefix}sasl.server.callback.handler.class"] = "IamValidator"
        return settings

    def _start_redis(self):
        program = self.folder / "redis-server"
        program.symlink_to(shutil.which("redis-check-rdb"))
        self.authority = Authority(self.folder)
        certificate, key = self.authority.issue("redis", address="192.0.2.1")  # Only the name localhost fits.
        # Like many private authorities, this one leaves out the extensions that Python's strict check requires.
        tls = {"ssl": True, "ssl_ca_certs": str(self.authority.file), "ssl_exclude_verify_flags": [VERIFY_X509_STRICT]}
        ports = choose_ports(6)
        places = list(zip(ports[:3], ports[3:], strict=True))
        nodes = []
        for number, (port, bus) in enumerate(places):
            options = {
                "bind": HOST,
                "port": 0,
                "save": "",
                "tls-port": port,
                "tls-cert-file": certificate,
                "tls-key-file": key,
                "tls-ca-cert-file": self.authority.file,
                "tls-auth-clients": "no",
                "tls-cluster": "yes",
                "cluster-enabled": "yes",
                "cluster-port": bus,
                "cluster-config-file": f"nodes-{number}.conf",
            }
            words = [str(word) for name, value in options.items() for word in (f"--{name}", value)]
            node = redis.Redis("localhost", port, protocol=2, **tls)
            self._daemons.start(
                f"redis-{number}", ["setpriv", "--pdeathsig=KILL", program, *words], _answers(node.ping)
            )
            node.execute_command("CLUSTER", "ADDSLOTSRANGE", _SLOTS * number // 3, _SLOTS * (number + 1) // 3 - 1)
            node.execute_command("CLUSTER", "SET-CONFIG-EPOCH", number + 1)
            node.execute_command("CLUSTER", "MEET", HOST, *places[0])
            nodes.append(node)
        until(lambda: all("state:ok" in str(node.execute_command("CLUSTER", "INFO")) for node in nodes), "the cluster")
        self.redis_url = f"rediss://localhost:{ports[0]}/0"

    def _start_postgres(self):
        """The database `single` has one server connection, which all of its clients therefore share."""
        self.postgres = self._held.enter_context(closing(Postgres(HOST, "-c", "fsync=off")))
        (port,) = choose_ports(1)
        server = f"host={HOST} port={urlsplit(self.postgres.url).port} dbname=postgres"
        (self.folder / "users.txt").write_text(f'"finality" "{self.postgres.password}"\n')
        (self.folder / "pgbouncer.ini").write_text(
            f"[databases]\npostgres = {server} pool_size=6\nsingle = {server} pool_size=1\n"
            f"[pgbouncer]\nlisten_addr = {HOST}\nlisten_port = {port}\nunix_socket_dir =\npool_mode = transaction\n"
            "auth_type = scram-sha-256\nauth_file = users.txt\n"
        )
        self.folder.chmod(0o755)
        user = ("--reuid=65534", "--regid=65534", "--clear-groups") if os.geteuid() == 0 else ()
        self.pooler_url = f"postgresql://finality@{HOST}:{port}"
        is_ready = _answers(lambda: self.connect("postgres").close())
        self._daemons.start("pgbouncer", ["setpriv", *user, "--pdeathsig=KILL", "pgbouncer", "pgbouncer.ini"], is_ready)

    def connect(self, database):
        """Another program's connection through PgBouncer."""
        return psycopg.connect(f"{self.pooler_url}/{database}", password=self.postgres.password, autocommit=True)


def compile_plugins(folder, jars):
    """Compile the brokers' policy and validators, and return the folder of their classes."""
    if not shutil.which("javac", path=PATH):
        install_packages(["default-jdk-headless"])
    classes = folder / "classes"
    sources = Path(__file__).with_name("java").glob("*.java")
    class_path = os.pathsep.join(map(str, jars))
    subprocess.run(["javac", "--release", "25", "-proc:none", "-cp", class_path, "-d", classes, *sources], check=True)
    return classes


def _answers(ask):
    def answers():
        with suppress(redis.ConnectionError, psycopg.OperationalError):
            ask()
            return True

    return answers


def _run_by_hand(folder):
    folder.mkdir(exist_ok=True)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with closing(ManagedServers(folder)) as servers, suppress(KeyboardInterrupt):
        words = ["env", "-i", *(f"{name}={value}" for name, value in servers.variables.items()), *servers.command]
        script = folder / "finality.sh"
        script.write_text(f'#!/bin/sh\nexec {shlex.join(words)} "$@"\n')
        script.chmod(0o755)
        print(f"Run Finality as: {script} --config {servers.write_config('finality')} setup apply")
        print(f"No token is issued while the file {servers.tokens.outage} exists. Stop with Ctrl-C.", flush=True)
        signal.pause()


if __name__ == "__main__":
    _run_by_hand(Path(sys.argv[1]).absolute())
