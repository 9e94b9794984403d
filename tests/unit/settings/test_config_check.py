"""`finality config check`, and the operator's rules."""

import re

import pytest

from support.command import faults_of, finality
from support.tree import ROOT

SITE = '[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:1"%s}\n'
PLAIN = SITE % ""
SECURE = SITE % ', security.protocol = "ssl", "ssl.key.password" = "hunter2"' + 'voters = ["r1", "r2", "r3"]\n'
RULES = re.findall(r"```toml\n(\[\[rule\]\].*?)```", (ROOT / "docs/operate/RELOAD.md").read_text(), re.S)[0]


@pytest.fixture
def check(tmp_path):
    def run(text, *words, rules=RULES):
        (tmp_path / "f.toml").write_text(text)
        (tmp_path / "rules.toml").write_text(rules)
        return finality("config", "check", "f.toml", *words, folder=tmp_path)

    return run


@pytest.mark.slow
def test_the_rules_of_the_manual_reject_one_voter_without_tls(check):
    done = check(PLAIN, "--rules", "rules.toml", "--json")
    assert done.code == 1
    assert faults_of("config-check", done.document) == []
    assert [(row["name"], row["passed"]) for row in done.document["rules"]] == [
        ("three voters", False),
        ("TLS on", False),
        ("an alert receiver", False),
    ]
    assert "violates 2 rules; first: three voters" in done.err


def test_a_warning_does_not_fail_and_the_configured_rules_always_apply(check):
    done = check('reload.rules_file = "rules.toml"\n' + SECURE)
    assert done.code == 0, done
    assert [line.split()[0] for line in done.out.splitlines()] == ["ok", "ok", "warning"]


@pytest.mark.slow
def test_a_service_does_not_start_on_settings_that_violate_a_rule(check, tmp_path):
    check('reload.rules_file = "rules.toml"\n' + PLAIN)
    done = finality("--config", "f.toml", "run", "ingest", folder=tmp_path)
    assert done.code == 2
    assert "violates the rule 'three voters'" in done.err


@pytest.mark.parametrize(
    ("expression", "code", "line"),
    [
        ('sites.primary.kafka["ssl.key.password"] == "***"', 0, "ok"),
        ("fleets.etl.max_workers == 7 && actions.concurrency < 9", 0, "ok"),
        ("sites.dr.voters == []", 1, "it cannot be evaluated"),
        ("namespace + 'x'", 2, "rule 'own'"),
        ("log_level", 1, "not true or false"),
        ("sights.all(s, true)", 2, "rule 'own'"),
    ],
)
def test_rules_see_documented_names_but_no_secret_and_never_pass_by_accident(check, expression, code, line):
    rules = f"[[rule]]\nname = 'own'\ncheck = '''{expression} '''\n"
    done = check(SECURE + "[fleets.etl]\nmax_workers = 7\n", "--rules", "rules.toml", "--skip-files", rules=rules)
    assert done.code == code, done
    assert line in done.out + done.err, done


@pytest.mark.parametrize(
    ("text", "line", "is_file"),
    [
        (SITE % ', "sasl_password" = "hunter2"', "sites.primary.kafka: kafka option 'sasl_password'", False),
        (PLAIN + "[sources.slurm]\nzone = 'Mars/Base'\n", "Mars/Base", False),
        (PLAIN + "[redact]\nmask_messages = ['(']\n", "not a valid regular expression", False),
        (PLAIN + "[plugins.slurm]\nkind = 'source'\n", "a built-in source has this name", False),
        (PLAIN + "[alerts.receivers.a]\nkind = 'plugin'\nplugin = 'b'\n", "must name a table", False),
        (PLAIN + "[watchdog]\ntimeout = '0s'\n", "watchdog.timeout", False),
        (SITE % ', "security.protocol" = "ssl", "ssl.ca.location" = "no.pem"', "ssl.ca.location", True),
        (PLAIN + "redis = {url = 'rediss://127.0.0.1:1', ca_file = 'rules.toml'}\n", "sites.primary.redis", True),
        (PLAIN + "[alerts.receivers.a]\nkind = 'pagerduty'\nkey_file = 'no.key'\n", "no.key cannot be read", True),
        (PLAIN + "[actions]\ncommands = ['/bin/true']\n", "action folder", True),
        (PLAIN + "[plugins.absent]\nkind = 'receiver'\n", "plugins.absent: no package has it", True),
    ],
)
def test_invalid_settings_get_one_line(check, text, line, is_file):
    done = check(text)
    assert done.code == 2, done
    assert len(done.err.splitlines()) == 1, done
    assert line in done.err, done
    assert "hunter2" not in done.err, done
    if is_file:
        assert check(text, "--skip-files").code == 0
