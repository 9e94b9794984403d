"""How `contracts suggest --crontab` reads users, names, delays and the tenant."""

import json
import re
from contextlib import closing

import pytest
import yaml
from typer.testing import CliRunner

from finality.cli.contracts import app
from finality.features.contracts.crontabs.suggest import suggest_from_crontab
from support.web.raw_servers import RawServer, response


def suggested(tmp_path, *lines):
    (tmp_path / "tab").write_text("".join(f"{line}\n" for line in lines))
    return suggest_from_crontab(tmp_path / "tab", "default", "UTC").contracts


@pytest.mark.parametrize(
    ("command", "name"),
    [
        ("/bin/bash -l -c 'cd /srv && A=b bundle exec rake mail:daily --silent'", "mail-daily"),
        ("cd /srv/crm && .venv/bin/python manage.py send_digest --key s3cret", "send-digest"),
        ("cd /srv/crm && npm run sync", "crm-sync"),
        ("flock -w 5 /run/x timeout -k 5 1h nice -n 5 ionice -c 3 ./mirror.sh s3cret", "mirror"),
        ("flock -n /run/x -c 'cd /a; ./mirror.sh'", "mirror"),
        ("su - shop -c /opt/export.pl", "export"),
        ("sudo -u www-data php -f /var/www/cloud/cron.php", "cloud-cron"),
        ("docker exec -u app wiki php maintenance/reindex.php", "wiki-reindex"),
        ("docker compose -f /a.yml run --rm web python -m app.sync", "web-app-sync"),
        ("ssh -i key me@db1 /opt/vacuum.sh", "db1-vacuum"),
        ("php /srv/courses/admin/cli/cron.php", "courses-cron"),
        (". ~/conda.sh && conda activate prod && python ~/jobs/forecast.py", "forecast"),
        ("module load gcc; ./simulate", "simulate"),
        ("$PYTHON /srv/etl.py --date yesterday", "etl"),
        ("$RUN $LAB/scripts/align --key s3cret", "align"),
        ("${WITH_ENV} /opt/lab/align", "align"),
        ("$LOCK -n /run/x.lock ./mirror.sh", "mirror"),
        ("$NICE python3 -m app.sync", "app-sync"),
        ("/opt/lab/with-env /opt/lab/bin/align s3cret", "align"),
        ("$RSYNC /srv/data /mnt/copy", "rsync"),
        ("$BACKUP --to /mnt/s3cret", "backup"),
        ("$FETCH https://example.com/s3cret.php", "fetch"),
        ("/opt/backup.sh /srv/data", "backup"),
        ("poetry run python etl/load.py", "load"),
        ("{ cd / && run-parts --report /etc/cron.daily; }", "cron-daily"),
        ("perl -e 'sleep int(rand(600))' && certbot -q renew", "certbot-renew"),
        ("restic --password s3cret backup", "restic-backup"),
        ("curl -fsS https://me:s3cret@example.com/s3cret?s3cret", "example-com"),
        ('echo "$(/opt/report.sh)" | mail -s report ops', "report"),
        ("cd /var/log && rm -f old.log", "rm"),
        ("for x in a b; do /opt/rotate.sh $x; done", "rotate"),
    ],
)
def test_a_job_is_named_after_its_task(tmp_path, command, name):
    (one,) = suggested(tmp_path, f"0 3 * * * {command}")
    assert one.series == name
    assert "CHECK" not in one.text


def test_jobs_that_only_a_counter_tells_apart_ask_for_a_name(tmp_path):
    found = suggested(tmp_path, "0 3 * * * /a/dump.sh x", "0 4 * * * /a/dump.sh y", "0 5 * * * /a/load.sh")
    assert ["CHECK: the name" in one.text for one in found] == [True, True, False]


@pytest.mark.parametrize(
    ("commands", "head", "is_doubted"),
    [
        (["www-data /usr/bin/php /a/b.php"], "www-data ", False),
        (["shop vacuumdb -a", "postgres psql -c x"], "shop ", False),
        (["shop cd /srv && ./a", "crm report"], "shop ", True),
        (["shop\t/opt/a.sh"], "shop\t", True),
        (["shop /opt/a.sh", "/opt/b.sh"], "", True),
        (["postgres -D /data"], "", False),
        (["php /opt/a.php"], "", False),
        (["rsync /opt/a.sh host:"], "", False),
        (["-n /opt/a.sh"], "-n ", False),
    ],
)
def test_a_user_column_stays_in_front_of_the_wrapper(tmp_path, commands, head, is_doubted):
    text = suggested(tmp_path, *(f"0 3 * * * {command}" for command in commands))[0].text
    assert f"#   0 3 * * * {head}finality exec" in text
    assert ("--system-crontab" in text) == is_doubted


@pytest.mark.parametrize(
    ("lines", "terms"),
    [
        (["0 3 * * * a"], ("0 3 * * *", "5m", "23h")),
        (["0 9,10 * * 1-5 a"], ("0 9,10 * * 1-5", "5m", "55m")),
        (["@monthly a"], ("@monthly", "5m", "1d")),
        (["* * * * * a"], ("* * * * *", "30s", "15m")),
        (["RANDOM_DELAY=40", "0 * * * * a"], ("0 * * * *", "45m", "1h45m")),
        (["0 3 * * * a", "RANDOM_DELAY=40"], ("0 3 * * *", "5m", "23h")),
        (["15~45 4 * * * a"], ("15 4 * * *", "35m", "23h")),
        (["0 * * * * sleep $((RANDOM \\% 1800)); a"], ("0 * * * *", "5m", "1h30m")),
    ],
)
def test_the_grace_and_the_deadline_follow_the_schedule_and_its_delays(tmp_path, lines, terms):
    (one,) = suggested(tmp_path, *lines)
    spec = yaml.safe_load(one.text)["spec"]
    assert (spec["expect"]["cron"], spec["expect"]["grace"], spec["deadline"]) == terms
    assert not re.search("cannot notice|may not notice", one.text)


@pytest.mark.parametrize(
    ("lines", "words"),
    [
        (["@reboot a"], "cannot notice a run that hangs or is killed. Add a deadline"),
        (["@reboot a"], "cannot notice a run that never starts"),
        (["RANDOM_DELAY=30", "*/10 * * * * a"], "may not notice a single missing run"),
        (["0 3 * * * cd / && finality exec --name a -- sh -c 'a | logger'"], "may not notice a run that fails"),
        (["SHELL=/bin/csh", "0 3 * * * a; b"], "may not notice a run that fails"),
    ],
)
def test_a_contract_says_what_it_cannot_notice(tmp_path, lines, words):
    assert words in suggested(tmp_path, *lines)[0].text


def test_a_suggested_line_is_not_wrapped_again(tmp_path):
    (first,) = suggested(tmp_path, "0 3 * * * cd / && a | logger")
    (second,) = suggested(tmp_path, first.text.splitlines()[1].removeprefix("#"))
    assert "already reports" in second.text
    assert "WARNING" not in second.text


def session(request):
    is_known = (request.target, request.headers["authorization"]) == ("/api/v1/session", "Bearer team")
    body = json.dumps({"name": "n", "role": "operator", "tenants": ["acme"]}).encode()
    return response(200 if is_known else 401, body)


@pytest.mark.parametrize(("token", "tenant"), [("team", "acme"), ("wrong", None)])
def test_suggestions_carry_the_tenant_of_the_token(tmp_path, monkeypatch, token, tenant):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "tab").write_text("0 3 * * * a\n")
    runs = [{"job": f"default/canonical/x/run/{n}", "series": "s", "at": str(10**18 + n * 10**12)} for n in range(5)]
    (tmp_path / "runs").write_text("".join(json.dumps(run | {"phase": "SUCCEEDED"}) + "\n" for run in runs))
    with closing(RawServer()) as server:
        server.reply = session
        variables = {"FINALITY_URL": server.url, "FINALITY_TOKEN": token}
        answers = [
            CliRunner().invoke(app, ["suggest", *words], env=variables) for words in (["--crontab", "tab"], ["runs"])
        ]
    for answer in answers:
        assert yaml.safe_load(answer.stdout)["metadata"].get("tenant") == tenant
        assert ("the token's tenant is unknown" in answer.stderr) == (tenant is None)
    assert ("--tenant acme" in answers[0].stdout) == bool(tenant)


@pytest.mark.parametrize(
    ("command", "is_cut"),
    [
        ("tar czf /b/etc-`date +%Y%m%d`.tgz /etc", True),
        ("./dump.sh; date +%F >> /var/log/dump", True),
        ('./report.sh "100% done"', True),
        ("tar czf /b/etc-$(date +\\%F).tgz /etc", False),
        ("mail -s hello ops%first line%second line", False),
    ],
)
def test_a_command_that_cron_cuts_at_a_percent_sign_gets_a_warning(tmp_path, command, is_cut):
    (contract,) = suggested(tmp_path, f"0 2 * * * {command}")
    assert ("WARNING: Cron ends this command at its first %" in contract.text) == is_cut
    assert ("Replace line 1" in contract.text) != is_cut
    assert ("passes % to the shell" in contract.text) == ("\\%" not in command)


@pytest.mark.parametrize(
    ("command", "wrapped"),
    [
        ("dump $(date +%F)", "'dump $(date +%F)'"),
        ("check 90% --quiet", "'check 90% --quiet'"),
        ("cd / && dump '#' a#b  # it's nightly", """'cd / && dump '"'"'#'"'"' a#b'  # it's nightly"""),
        ("for x in a b; do dump $x; done # 100% safe", "'for x in a b; do dump $x; done' # 100% safe"),
    ],
)
def test_the_line_for_busybox_quotes_a_percent_sign_but_no_comment(tmp_path, command, wrapped):
    (contract,) = suggested(tmp_path, f"0 2 * * * {command}")
    assert re.findall(r"(?m)^#   0 2 .* -- /bin/sh -c (.*)", contract.text)[-1] == wrapped


@pytest.mark.parametrize(
    ("setting", "advised"),
    [
        ("", ["/usr/bin:/bin:/usr/sbin:/sbin:/usr/local/bin"]),
        ("PATH=/opt/lab/bin:/bin", ["/opt/lab/bin:/bin:/usr/local/bin"]),
        ("PATH = '/usr/local/bin:/bin'", []),
        ("PATH=/opt/finality/bin:/bin", []),
    ],
)
def test_a_path_that_lacks_the_wrapper_is_extended(tmp_path, setting, advised):
    (contract,) = suggested(tmp_path, setting, "0 2 * * * dump")
    assert re.findall(r"(?m)^#   PATH=(.*)", contract.text) == advised


@pytest.mark.parametrize("ends", ["\r\r\r\r\r", "\r\r\r\r\n", "\n\r\n\r\n", ["\r\n"] * 5])
def test_cr_line_ends_are_read_with_a_note(tmp_path, ends):
    lines = ("# jobs", "CRON_TZ=Asia/Tokyo", "0 2 * * * dump", "@daily load", "0 4 * * * tr -d '\r' < a > b")
    expected = [one.text for one in suggested(tmp_path, *lines)]
    (tmp_path / "tab").write_bytes("".join(map(str.__add__, lines, ends, strict=False)).encode())
    found = suggest_from_crontab(tmp_path / "tab", "default", "UTC")
    assert len(expected) == 2
    assert [one.text for one in found.contracts] == expected
    assert [one.series for one in found.skipped] == ["line 5"]
    assert "save it with LF" in found.notes[0]


def test_a_test_that_can_skip_the_job_is_marked(tmp_path):
    (contract,) = suggested(tmp_path, "25 6 * * * test -x /usr/sbin/anacron || { cd / && run-parts /etc/cron.daily; }")
    assert contract.series == "cron-daily"
    assert "CHECK: if the test before '||' succeeds" in contract.text


@pytest.mark.parametrize("schedule", ["0 */2 * * * * *", "0 0 2 * * MON-FRI", "0 0 2 1 * ?"])
def test_a_further_time_field_is_not_taken_for_the_command(tmp_path, schedule):
    (tmp_path / "tab").write_text(f"{schedule} /app/poll.sh\n0 2 * * * 7z a /b.7z /etc\n0 3 * * * monit reload\n")
    found = suggest_from_crontab(tmp_path / "tab", "default", "UTC")
    assert [(one.series, "more than five fields" in one.reason) for one in found.skipped] == [("line 1", True)]
    assert len(found.contracts) == 2
