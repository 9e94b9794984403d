"""The wrapper masks the secrets of a job's environment before it spools anything. All values are invented."""

import os
import subprocess
import sys
from contextlib import closing

import pytest

from finality.features.scripts.environment_secrets import EnvironmentSecrets, MaskedStream
from support.api.intake_case import IntakeCase

SECRET = "Tr4ced-9fK2xQ71"


@pytest.mark.parametrize(
    ("name", "value", "printed"),
    [
        ("DB_PASSWORD", SECRET, SECRET),
        ("PGPASSWORD", "hunter2", "hunter2"),
        ("MYSQL_PWD", "12345678", "12345678"),
        ("db_pass", "correct-horse-battery", "correct-horse-battery"),
        ("AWS_SECRET_ACCESS_KEY", "/Jal/K7MDENG/bPxRfiCY", "/Jal/K7MDENG/bPxRfiCY"),
        ("API_KEY", "550e8400-e29b-41d4-a716", "550e8400-e29b-41d4-a716"),
        ("CI_TOKEN", "a b&c'1\\", "a%20b%26c%271%5C"),
        ("DB_PASSWORD", "pä\\ss'1", "pä\\\\ss'1"),
        ("DB_PASSWORD", "it's-a-1", "it'\\''s-a-1"),
        ("DATABASE_URL", "postgres://app:p%40ss-w0rd@db/x", "p@ss-w0rd"),
        ("DEPLOY_KEY", "first line\nMIIEvQIBADANBgkqhkiG9w0B\nlast", "MIIEvQIBADANBgkqhkiG9w0B"),
    ],
)
def test_a_secret_is_masked(name, value, printed):
    assert EnvironmentSecrets({name: value}).mask(f"<{printed}>") == "<***>"


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("PWD", "/srv/Jobs 2"),
        ("DB_PASSWORD", "x1"),
        ("POSTGRES_PASSWORD", "postgres"),
        ("SSH_KEY", "~/.ssh/id_ed25519"),
        ("GOOGLE_APPLICATION_CREDENTIALS", "/etc/Account-7.json"),
        ("S3_KEY", "exports/2026/part-0001.csv"),
        ("PARTITION_KEY", "customer_id"),
        ("DATE_KEY", "2026-01-05"),
        ("MAX_TOKENS", "100000"),
        ("SECRET_NAME", "prod-db1"),
        ("KEYCLOAK_REALM", "prod1a"),
        ("GIT_COMMIT", "9f8e7d6c5b4a"),
    ],
)
def test_an_ordinary_value_stays(name, value):
    assert EnvironmentSecrets({name: value}).mask(value) == value


@pytest.mark.parametrize("size", range(1, 40))
def test_chunks_of_any_size_give_the_same_output(size):
    stream = MaskedStream(EnvironmentSecrets({"A_TOKEN": SECRET, "B_TOKEN": "xQ71-and-m0re"}))
    data = f"a {SECRET} b {SECRET}-and-m0re c Tr4 killed at {SECRET[:9]}".encode()
    parts = [stream.add(data[start : start + size]) for start in range(0, len(data), size)]
    assert b"".join(parts) + stream.rest() == b"a *** b *** c Tr4 killed at ***"


def test_no_part_of_a_secret_reaches_the_spool(tmp_path):
    """The first and the second secret lie across the cuts of the stored output, and a colour interrupts the third."""
    program = r"""if True:
        import os, sys
        secret = os.environ["DB_PASSWORD"]
        with open(os.environ["FINALITY_METRICS"], "w") as file:
            file.write(f"rows=7\npin={os.environ['PIN_SECRET']}\n{os.environ['API_KEY']}=1\n")
        end = f"\n{secret[:7]}\033[0m{secret[7:]} was denied\n"
        sys.exit("." * (65_536 - 8) + secret + "." * 9_000 + secret + "." * (131_072 - 9 - len(end)) + end)
    """
    secrets = {"DB_PASSWORD": SECRET, "PIN_SECRET": "73916482505", "API_KEY": "k9fK2xQ71zz"}
    with closing(IntakeCase()) as case:
        variables = os.environ | secrets | {"FINALITY_URL": case.serve(), "FINALITY_SPOOL": str(tmp_path)}
        words = ["-m", "finality", "exec", "--name=a", f"--label=login=app:{SECRET}", sys.executable, "-c", program]
        done = subprocess.run([sys.executable, *words], env=variables, capture_output=True, text=True, check=False)
    assert done.stderr.count(SECRET) == 2
    assert sorted(path.suffix for path in tmp_path.iterdir()) == [".output", ".report", ".report"]
    spooled = "".join(path.read_text() for path in tmp_path.iterdir())
    assert [part for part in ("Tr4ced", "2xQ71", "73916482505") if part in spooled] == []
    for kept in ("*** was denied", '"login": "app:***"', '"rows": "7"', '"unreadable": ["pin"]'):
        assert kept in spooled
