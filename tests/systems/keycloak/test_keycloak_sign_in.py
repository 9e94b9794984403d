"""Sign-in in Chromium at a real Keycloak, with the manual's configuration, behind nginx with TLS and a path prefix."""

from __future__ import annotations

import json
import os
import re
import shutil
import socket
import subprocess
import time
from contextlib import closing, suppress

import httpx

from clusters.secured import Authority
from finality.lab.stack.install.java import find_java
from finality.lab.stack.tcp_ports import choose_ports
from serve.conftest import serve
from serve.own_topics import command
from serve.served import write_config
from support.engine.installing import PATH, install_packages
from support.servers.environments import clean_variables, programs_of
from support.systems.daemons import Daemons
from support.systems.maven_archive import unpacked
from support.tree import ROOT
from support.web.chromium import chromium

__all__ = ["serve"]

KEYCLOAK = "org.keycloak:keycloak-quarkus-dist:26.7.3"
DIGEST = "77657f30b7e90d70f727712ce1c967f430fd6a5e9f458d32d8c6df0635345f47"
TOKEN_S = 20
MANUAL = (ROOT / "docs/operate/SIGN-IN.md").read_text("utf-8")
NGINX = """daemon off; pid {folder}/nginx.pid; error_log stderr; events {{}}
http {{
  access_log off;
  client_body_temp_path {folder}/t; proxy_temp_path {folder}/t; fastcgi_temp_path {folder}/t;
  uwsgi_temp_path {folder}/t; scgi_temp_path {folder}/t;
  server {{ listen 127.0.0.1:{port} ssl; ssl_certificate {cert}; ssl_certificate_key {key}; {location} }}
}}
"""


def realm(callback):
    def user(name, roles):
        login = [{"type": "password", "value": "a-password-for-tests"}]
        person = {"email": f"{name}@example.com", "firstName": name, "lastName": "Test"}
        return {"username": name, "enabled": True, "credentials": login, "realmRoles": roles, **person}

    claim = {"claim.name": "realm_access.roles", "multivalued": "true", "id.token.claim": "true"}
    mapper = {"name": "roles", "protocol": "openid-connect", "protocolMapper": "oidc-usermodel-realm-role-mapper"}
    client = {"clientId": "finality", "secret": "a-long-random-secret", "redirectUris": [callback]}
    return {
        "realm": "company",
        "enabled": True,
        "accessTokenLifespan": TOKEN_S,
        "roles": {"realm": [{"name": "data-on-call"}]},
        "clients": [{**client, "protocolMappers": [{**mapper, "config": claim}]}],
        "users": [user("on-call", ["data-on-call"]), user("no-group", [])],
    }


def start_keycloak(daemons, folder, authority, port, callback):
    (release,) = unpacked(KEYCLOAK, "", DIGEST).glob("keycloak-*")
    home = shutil.copytree(release, folder / "keycloak")
    (home / "data" / "import").mkdir(parents=True)
    (home / "data" / "import" / "company-realm.json").write_text(json.dumps(realm(callback)))
    cert, key = authority.issue("keycloak")
    issuer = f"https://localhost:{port}/realms/company"

    def is_ready():
        with suppress(httpx.TransportError):
            return httpx.get(issuer, verify=False, trust_env=False).status_code == 200
        return False

    tls = [f"--https-port={port}", f"--https-certificate-file={cert}", f"--https-certificate-key-file={key}"]
    listen = ["--http-host=127.0.0.1", f"--http-port={choose_ports(1)[0]}"]
    daemons.start("keycloak", [home / "bin" / "kc.sh", "start-dev", "--import-realm", *listen, *tls], is_ready, 600)
    return issuer


def start_nginx(daemons, folder, authority, port, upstream):
    if not shutil.which("nginx", path=PATH):
        install_packages(["nginx-light"])
    (location,) = re.findall(r"^```nginx\n(.*?)^```$", MANUAL, re.M | re.S)
    cert, key = authority.issue("nginx")
    location = location.replace("http://127.0.0.1:8080", upstream)
    (folder / "nginx.conf").write_text(NGINX.format(folder=folder, port=port, cert=cert, key=key, location=location))

    def is_ready():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    daemons.start("nginx", [shutil.which("nginx", path=PATH), "-c", folder / "nginx.conf"], is_ready)


def test_a_person_signs_in_below_a_prefix_and_outlasts_the_id_token(serve, stack1, tmp_path):
    authority = Authority(tmp_path)
    (proxy_port, issuer_port) = choose_ports(2)
    base = f"https://127.0.0.1:{proxy_port}/finality"
    java = {"JAVA": str(find_java(os.environ)), "JAVA_OPTS_APPEND": "-XX:TieredStopAtLevel=1 -Xmx768m"}
    with closing(Daemons(tmp_path, clean_variables() | java)) as daemons:
        issuer = start_keycloak(daemons, tmp_path, authority, issuer_port, f"{base}/api/v1/sign-in/callback")
        table = re.search(r"^## Keycloak$.*?^```toml\n(.*?)^```$", MANUAL, re.M | re.S)[1]
        table = table.replace("https://keycloak.example.com/realms/company", issuer)
        table = table.replace("https://finality.example.com", base)
        table = table.replace("[api.oidc]\n", f'[api.oidc]\nca_file = "{authority.file}"\n')
        config = write_config(tmp_path, stack1, more=table)
        site = serve(config)
        site.runs("ingest", "reconciler", "projector", "api", "validator")
        made = command(config, "api", "token", "add", "--name", "me", "--role", "admin", "--tenant", "*", "--json")
        site.token = made.document["token"]
        start_nginx(daemons, tmp_path, authority, proxy_port, site.url)
        time.sleep(1)  # The API reads new tokens several times a second.
        for job in ("acme/canonical/prod/nightly/a%2Fb", "other/canonical/prod/nightly/1"):
            site.send(job, "FAILED")
            site.shows(job, "VIOLATED")
        script = ROOT / "tests" / "systems" / "keycloak" / "sign_in_with_browser.py"
        words = [programs_of("browser") / "python", script, chromium(), base, str(TOKEN_S + 2)]
        done = subprocess.run(words, cwd=tmp_path, env=clean_variables(), capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{done.stderr[-2000:]} {site.events('sign_in_refused')}"
    seen = json.loads(done.stdout)
    assert seen["problems"] == []
    assert seen["returned_to"] == f"{base}/jobs?outcome=VIOLATED"
    assert seen["jobs"] == 1
    assert seen["job_page"] == f"{base}/jobs/acme/canonical/prod/nightly/a%252Fb"
    assert seen["session"] == {"name": "on-call", "role": "operator", "tenants": ["acme"]}
    assert {(row["path"], row["secure"]) for row in seen["cookies"].values()} == {("/finality", True)}
    assert seen["after_sign_out"] == f"{base}/"
    assert "have no role" in seen["stranger"]
    assert "has no role" in site.logs("sign_in_refused")["message"]
