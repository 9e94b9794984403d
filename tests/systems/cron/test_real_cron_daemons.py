"""Suggested crontab lines run under real cron daemons, with the wrapper installed by the manual's commands.

Each daemon has its own mounts and process IDs, so it neither sees nor changes this machine's crontabs. This needs root.
Debian 12 has no package of cronie, so that daemon is tested only where it is installed.
"""

import re
import shutil
import subprocess
from contextlib import ExitStack

import pytest

from support.command import finality
from support.engine.installing import PATH, install_packages
from support.tree import ROOT
from support.waiting import until

MANUAL = ROOT / "docs/sources/SCRIPTS.md"
# The first line makes a failed mount stop the script before it writes anything.
PRIVATE_MACHINE = """\
set -e
mount -t tmpfs tmpfs /run
mkdir /run/upper /run/work
mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work /etc
mkdir -p /etc/cron.d
for folder in /etc/cron.d /var/spool /usr/local/bin; do mount -t tmpfs -o mode=755 tmpfs $folder; done
: > /etc/crontab
printf '%s required pam_permit.so\\n' auth account session > /etc/pam.d/cron
sed -i "s|^root:.*|root:x:0:0:root:$PWD:/bin/sh|" /etc/passwd
mkdir -p /var/spool/cron/crontabs
install -m 600 pasted /var/spool/cron/crontabs/root
sudo() { "$@"; }
"""
JOB = """\
#!/bin/sh
case $0 in
    *-input) cat ;;
    *) echo "$*" ;;
esac > "$0.arguments"
echo output
case $0 in *-fails) exit 3 ;; esac
"""
# For each job: its command, and the arguments or the input that it must get.
EVERYWHERE = {
    "plain": ("JOB 'a b' > /dev/null 2>&1", "a b"),
    "piped-fails": ("JOB | tee log", ""),
    "steps-fails": ("cd / && JOB a | tail -1; true", "a"),
    "comment": ("cd / && JOB a # it's nightly", "a"),
    "escaped": ("JOB $(date -ud @0 +\\%Y)", "1970"),
}
WITH_INPUT = EVERYWHERE | {"input": ("JOB%one%two", "one\ntwo"), "quoted": ("JOB \"$(date -ud @0 '+\\%Y')\"", "1970")}
WITH_PERCENT = EVERYWHERE | {"date": ("JOB \"$(date -ud @0 '+%Y')\"", "1970"), "share": ("JOB 90% b", "90% b")}
JOBS = {"debian": WITH_INPUT, "cronie": WITH_INPUT, "busybox": WITH_PERCENT}


def daemon_commands(folder):
    """Debian's cron is only unpacked, because its installation would start a service."""
    install_packages(["busybox-static", "curl", "python3"])
    subprocess.run("apt-get -q download cron && dpkg -x cron_*.deb cron", shell=True, cwd=folder, check=True)
    found = {"debian": f"{folder}/cron/usr/sbin/cron -f", "busybox": "busybox crond -f -L /dev/stderr"}
    crond = shutil.which("crond", path=PATH)
    if crond and "cronie" in subprocess.run([crond, "-V"], capture_output=True, text=True, check=False).stdout:
        found["cronie"] = f"{crond} -n"
    return found


def pasted_lines(daemon, folder):
    """Write the jobs, and return the suggested settings and lines."""
    lines = []
    for name, (command, _) in JOBS[daemon].items():
        job = folder / f"{daemon}-{name}"
        job.write_text(JOB)
        job.chmod(0o700)
        lines.append(f"* * * * * {command.replace('JOB', str(job))}\n")
    (folder / "original").write_text("".join(lines))
    found = finality("contracts", "suggest", "--crontab", "original", "--json", folder=folder).document
    settings = set()
    pasted = []
    for contract in found["contracts"]:
        replacements = re.findall(r"(?m)^#   (\* .*)", contract["text"])
        settings.update(re.findall(r"(?m)^#   (PATH=.*)", contract["text"]))
        pasted.append(replacements[-1 if daemon == "busybox" else 0])
    return list(settings), pasted


def start(daemon, command, folder, api):
    settings, lines = pasted_lines(daemon, folder)
    settings += [f"FINALITY_URL={api.url}", f"FINALITY_TOKEN={api.token}"]
    in_crontab, in_environment = ([], settings) if daemon == "busybox" else (settings, [])
    (folder / "pasted").write_text("\n".join(['MAILTO=""', *in_crontab, *lines, ""]))
    installation = re.search(r"(?s)### Install only the wrapper.*?```text\n(.*?)```", MANUAL.read_text("utf-8"))
    script = [PRIVATE_MACHINE, f"FINALITY_URL={api.url}", installation[1]]
    if daemon == "busybox":  # As on Alpine, its shell runs the jobs too.
        script.append("mount --bind $(command -v busybox) $(realpath /bin/sh)")
    script.append(f"exec env {' '.join(in_environment)} {command}")
    words = [shutil.which("unshare"), "--mount", "--pid", "--kill-child", "bash", "-c", "\n".join(script)]
    with (folder / "daemon.log").open("a") as log:
        return subprocess.Popen(words, cwd=folder, env={"PATH": "/usr/bin:/bin"}, stdout=log, stderr=log)


@pytest.fixture(scope="module")
def folders(api, tmp_path_factory):
    """All daemons run at once, so that the tests wait for only one full minute."""
    found = {}
    with ExitStack() as running:
        for daemon, command in daemon_commands(tmp_path_factory.mktemp("packages")).items():
            found[daemon] = tmp_path_factory.mktemp(daemon)
            process = running.enter_context(start(daemon, command, found[daemon], api))
            running.callback(process.kill)
        yield found


@pytest.mark.parametrize("daemon", JOBS)
def test_each_pasted_line_runs_its_job_and_reports_the_result(api, folders, daemon):
    if daemon not in folders:
        pytest.skip("cronie is not installed")
    folder = folders[daemon]
    expected = {f"{daemon}-{name}": given for name, (_, given) in JOBS[daemon].items()}

    def received():
        return {file.stem: file.read_text().strip() for file in folder.glob("*.arguments")}

    until(lambda: received() == expected, lambda: f"{received()}: {(folder / 'daemon.log').read_text()}", timeout_s=240)
    api.expect({name: {"VIOLATED" if name.endswith("fails") else "SATISFIED"} for name in expected})
