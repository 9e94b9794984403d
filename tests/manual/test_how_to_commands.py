"""Every command in the quickstart and the how-to guides is run by a test, or is marked as needing another system.

Most commands run here, page by page, against one installation. `ELSEWHERE` lists those that need a special setting and
the test that provides it. A block that starts with the comment `# Needs ...` is marked.
"""

from __future__ import annotations

import re
import shlex
import time

import pytest

from finality.lab.demo import packaged
from finality.lab.stack.tcp_ports import choose_ports
from manual.pages import DOCS, blocks, fenced, user_shell
from serve.served import request, write_config
from support.tree import ROOT
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer

pytestmark = pytest.mark.release
NOT_HOW_TO = {
    "internals/TESTING.md",
    "internals/TEST-DATA.md",
    "internals/CONTRIBUTING.md",
    "reference/EVIDENCE.md",
    "README.md",
}
RUN_WHOLE = {
    "DEMO.md": "unit/cli/test_readme.py",
    "operate/ONE-MACHINE.md": "systems/guest/test_one_machine_page.py",
    "QUICKSTART.md": "manual/test_quickstart.py",
    "recover/TAKEOVER.md": "serve/test_serve_two_sites.py",
}
ELSEWHERE = {  # a pattern of the command: the test that runs it, and a text in that test that shows it
    r"python3\.14 -m venv|pip install '|export PATH": ("serve/test_serve_local.py", "[api,stack]"),
    r"^pip install": ("manual/test_client_install.py", "reference/CLIENT.md"),
    r"small\.yaml|image/build": ("containers/compose/test_small_setup.py", "operate/DEPLOYMENT.md"),
    r"compose (run|restart) ": ("containers/compose/test_secured.py", "operate/DEPLOYMENT.md"),
    r"secured": ("containers/compose/test_secured.py", "secured/make"),
    r"compose up|compose/host\.toml": ("support/engine/project.py", "up --wait"),
    r"--acls": ("clusters/test_rights.py", '"--acls"'),
    r"drills run .*--for-real": ("drills/test_for_real.py", '"--for-real"'),
    r"drills (run|verify)": ("drills/test_drills.py", '"drills", "verify"'),
    r"run standby|--site dr &|--against dr": ("sites/test_mirror_maker.py", '"--against"'),
    r"setup resume .*--site dr": ("sites/test_site_seeded.py", '"resume"'),
    r"setup resume": ("faults/test_plain_topics_emptied.py", '"resume"'),
    r"dead-letters (show|replay)": ("faults/ingest/test_dead_letters_replayed.py", '"replay"'),
    r"site voters|--replica r2": ("agreement/test_quorum_kept.py", '"site", "voters"'),
    r"site (add|rebuild|remove)": ("serve/test_site_changes.py", '"site", "rebuild"'),
    r"^finality interfaces ": ("systems/registry/test_changed_schemas.py", '"interfaces", "impact"'),
    r"curl -N": ("stack/api/test_api_served.py", "reference/API.md"),
    r"archive (status|restore)|--archive": ("aged/test_proof_at_any_age.py", '"archive", "restore"'),
}
PAGES = sorted(
    (path.relative_to(DOCS).as_posix() for path in [*DOCS.glob("*.md"), *DOCS.glob("*/*.md")]),
    key=lambda page: (page != "operate/INSTALL.md", page.startswith("sources/"), page.rpartition("/")[2]),
)
PAGES = [page for page in PAGES if page not in NOT_HOW_TO | RUN_WHOLE.keys()]
SAMPLE_JOB = "acme/canonical/nightly/training/ranking-0309"
SERIES_JOBS = ("acme/cron/prod/run/17", "data/cron/prod/run/1")
FILES = f"""
ln -s {ROOT}/tests tests; cp {packaged("models.ndjson")} events.ndjson; echo 'r1 a-password' > voters.txt
python -c 'from compression import zstd; zstd.open("run.ndjson.zst", "wb").write(open("events.ndjson", "rb").read())'
echo '{{"job_id": "a1", "status": "COMPLETED", "ts": 1796075725532}}' > jobs.ndjson
cp {packaged("contracts/models.yaml")} contract.yaml
echo '{{"job": "acme/cron/prod/run/17", "series": "billing.export", "phase": "FAILED"}}' > series.ndjson
echo '{{"job": "data/cron/prod/run/1", "series": "import", "phase": "SUCCEEDED"}}' >> series.ndjson
echo 'import time; time.sleep(1)' > worker.py
echo '0 3 * * * cd /srv && ./backup.sh' > jobs.cron; gunzip < tests/data/openlineage/events.ndjson.gz > lineage.ndjson
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem -subj /CN=test \\
  -addext subjectAltName=IP:127.0.0.1
export CURL_CA_BUNDLE=cert.pem AIRFLOW_TOKEN=unused
curl() {{ command curl --fail --silent --show-error "$@"; }}
"""


def commands_of(page):
    lines = [line for block in blocks(page) if not block.needs_more for line in block.lines]
    return [line for line in lines if not any(re.search(pattern, line) for pattern in ELSEWHERE)]


@pytest.mark.parametrize("pattern", ELSEWHERE)
def test_a_command_that_is_left_to_another_test_is_documented_and_run_there(pattern):
    file, text = ELSEWHERE[pattern]
    assert text in (ROOT / "tests" / file).read_text("utf-8")
    assert [line for page in PAGES for block in blocks(page) for line in block.lines if re.search(pattern, line)]


class Reader:
    """Types the commands. Only addresses, IDs and tokens are replaced, as a reader would replace them."""

    def __init__(self, shell, config):
        self.shell = shell
        self.port, self._tls_port = choose_ports(2)
        self._config = config

    def type(self, line):
        before = len(self.shell.output())
        line = self._filled(line)
        if re.match(r"finality (run|serve) ", line):
            self._start(line.removesuffix("&"), before)
        else:
            code = 1 if "contracts diff" in line else 0  # The contract is not applied yet, so it differs.
            assert self.shell.run(line) == code, f"{line}\n{self.shell.output()[before:]}"

    def _filled(self, line):
        if "$TOKEN" in line:
            self.shell.run(f"TOKEN={re.findall(r'finality_[0-9a-f]+_[0-9a-f]+', self.shell.output())[0]}")
        if "unsilence" in line:
            return "finality alerts unsilence $(finality alerts silences --json | grep -m1 '\"id\"' | cut -d'\"' -f4)"
        line = re.sub(r"finality\.example\.com(:8443)?|0\.0\.0\.0:8443", f"127.0.0.1:{self._tls_port}", line)
        line = line.replace("127.0.0.1:8080", f"127.0.0.1:{self.port}").replace("0.0.0.0:8091", "127.0.0.1:0")
        return line.replace("/etc/finality/finality.toml", shlex.quote(str(self._config)))

    def _start(self, line, before):
        """The site and the API with TLS keep running. Any other service is stopped once it runs."""
        is_site = " serve " in line
        more = f"--listen 127.0.0.1:{self.port if is_site else 0}" if "--listen" not in line else ""
        only = "--only ingest,reconciler,projector,api,validator,executor" if is_site else ""
        self.shell.run(f"{line} {more} {only} & last=$!")
        ready = "The dashboard is at" if is_site else '"event": "running"'

        def is_ready():
            assert self.shell.run("kill -0 $last") == 0, self.shell.output()[before:]
            return ready in self.shell.output()[before:]

        until(is_ready, line)
        if not is_site and "--tls-cert" not in line:
            assert self.shell.run("kill $last && wait $last") == 0, self.shell.output()[before:]


@pytest.fixture(scope="module")
def reader(stack1, tmp_path_factory):
    folder = tmp_path_factory.mktemp("manual")
    receiver = WebhookServer(lambda: time.time_ns() // 10**6)
    hook = f'[alerts.receivers.oncall]\nkind = "webhook"\nurl = "{receiver.url}/hook"\nkey = "{SECRET}"\n'
    tables = [hook, fenced("monitor/ACTIONS.md", "toml")[0], *fenced("capacity/SCALING.md", "toml")[:2]]
    config = write_config(folder, stack1, more="".join(tables))
    (folder / "actions").mkdir()
    (folder / "actions" / "rerun.yaml").write_text(fenced("monitor/ACTIONS.md", "yaml")[0])
    (folder / "nightly.yaml").write_text(fenced("contracts/CONTRACTS.md", "yaml")[0])
    with user_shell(folder) as shell:
        assert shell.run(FILES) == 0, shell.output()
        made = Reader(shell, config)
        for line in commands_of("operate/INSTALL.md"):
            made.type(line)
        made.type(f"finality contracts apply {packaged('contracts/models.yaml')}")
        made.type("finality replay --source canonical events.ndjson")
        url = f"http://127.0.0.1:{made.port}/api/v1/jobs/{SAMPLE_JOB}/history"
        until(lambda: request(url)[0] == 200, "the sample jobs")
        made.type("finality replay --source canonical series.ndjson")
        states = [f"{url.partition('jobs/')[0]}jobs/{key}/contract-state" for key in SERIES_JOBS]
        until(lambda: all(re.search('"outcome":"(SAT|VIO)', request(one)[1]) for one in states), "the sample series")
        yield made
        shell.run("kill $(jobs -p); wait")
    receiver.close()


def test_the_installation_guide_ends_with_its_first_outcome(reader):
    url = f"http://127.0.0.1:{reader.port}/api/v1/jobs/default/canonical/try/run/1/contract-state"
    until(lambda: '"outcome":"SATISFIED"' in request(url)[1], "the first outcome")


# Once a token exists, the API requires it, so the page that creates tokens comes last.
@pytest.mark.parametrize("page", sorted(filter(commands_of, PAGES[1:]), key="operate/API-ACCESS.md".__eq__))
def test_the_commands_of_a_page_succeed(reader, page):
    for line in commands_of(page):
        reader.type(line)
