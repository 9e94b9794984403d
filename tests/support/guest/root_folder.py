"""The guest's files: Debian and Finality's locked dependencies, which are cached, and the current source."""

from __future__ import annotations

import os
import platform
import shlex
import shutil
import subprocess
import sys
from hashlib import sha256
from pathlib import Path

from support.engine.installing import PATH, install_packages
from support.machine_lock import machine_lock
from support.tree import ROOT

_RELEASE = "bookworm"
_PYTHON = (ROOT / ".python-version").read_text().strip()
_PACKAGES = "systemd-sysv,libpam-systemd,dbus,udev,kmod,linux-image-cloud-amd64,libbpf1,dmsetup,procps,curl"
_LOCK = ROOT / "deploy" / "locks" / "runtime.txt"
_LAUNCHER = """\
#!/usr/local/bin/python3
import sys

sys.path[:0] = ["/opt/finality/source", "/opt/dependencies"]
from finality.cli.main import run

run()
"""


def build_disk(folder: Path, checks: Path) -> None:
    """Write `root.img` and `vmlinuz` to a folder. checks: the folder that the guest gets as /opt/checks."""
    may = sys.platform == "linux" and platform.machine() == "x86_64" and os.geteuid() == 0
    assert may, "the guest is built with debootstrap, which needs root on Debian for x86-64"
    if not shutil.which("mke2fs", path=PATH):
        install_packages(["e2fsprogs"])
    with machine_lock("guest"):
        root = debian_root()
        _add_dependencies(root)
        _add_finality(root)
        shutil.rmtree(root / "opt/checks", ignore_errors=True)
        shutil.copytree(checks, root / "opt/checks")
        shutil.copy(checks / "checks.service", root / "etc/systemd/system")
        shutil.copy(root / "vmlinuz", folder)
        _run("mke2fs", "-q", "-t", "ext4", "-d", root, folder / "root.img", "2G")


def debian_root() -> Path:
    """Return the folder of a minimal Debian, which is made on first use. The caller holds the lock `guest`."""
    root = Path(sys.prefix) / f"guest-{sha256(f'{_RELEASE} {_PYTHON} {_PACKAGES}'.encode()).hexdigest()[:12]}"
    if not root.exists():
        install_packages(["debootstrap", "debian-archive-keyring"])  # This also fetches the lists that name the mirror.
        mirrors = _run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()
        assert mirrors, "the machine's apt configuration names no Debian mirror; add one"
        proxies = _run(
            "apt-config", "shell", "http_proxy", "Acquire::http::Proxy", "https_proxy", "Acquire::https::Proxy"
        )
        shutil.rmtree(partial := root.with_suffix(".partial"), ignore_errors=True)
        # In a namespace of their own, the mounts of debootstrap disappear with it, even if it is killed.
        debootstrap = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "debootstrap", "--variant=minbase"]
        _run("env", *shlex.split(proxies), *debootstrap, f"--include={_PACKAGES}", _RELEASE, partial, mirrors[0])
        shutil.rmtree(partial / "var/cache/apt")
        _run(ROOT / "deploy/local-images/python", partial)
        partial.rename(root)
    return root


def _add_dependencies(root: Path) -> None:
    target = root / "opt/dependencies"
    installed = target / _LOCK.name
    if not installed.exists() or installed.read_bytes() != _LOCK.read_bytes():
        shutil.rmtree(target, ignore_errors=True)
        pip = [sys.executable, "-m", "pip", "--disable-pip-version-check", "--quiet", "--retries", "10", "install"]
        wheels = ["--no-deps", "--no-compile", "--only-binary=:all:"]
        _run(*pip, *wheels, "--require-hashes", "-r", _LOCK, "--target", target)
        shutil.copy(_LOCK, installed)


def _add_finality(root: Path) -> None:
    home = root / "opt/finality"
    shutil.rmtree(home, ignore_errors=True)
    shutil.copytree(ROOT / "services/finality", home / "source/finality", ignore=shutil.ignore_patterns("__pycache__"))
    (home / "bin").mkdir()
    (home / "bin/finality").write_text(_LAUNCHER)
    (home / "bin/finality").chmod(0o755)
    shutil.copy(ROOT / "deploy/systemd/finality-agent.service", root / "etc/systemd/system")
    # Compiling is slow under emulation, and the agent's unit may not write the result. These commands do it here.
    for words in (["exec", "--name=none", "true"], ["agent", "--url=none"]):
        chroot = ["chroot", root, "/opt/finality/bin/finality", *words]
        subprocess.run(chroot, env={"PATH": PATH}, capture_output=True, timeout=300, check=False)
    wrapper = "/opt/finality/source/finality/features/scripts"
    _run("chroot", root, "/usr/local/bin/python3", "-m", "compileall", "-q", wrapper)


def _run(*command: str | Path) -> str:
    variables = os.environ | {"PATH": PATH}
    done = subprocess.run(
        command, env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=1_200, check=False
    )
    assert done.returncode == 0, f"{command}: {done.stdout[-1500:]}{done.stderr[-1500:]}"
    return done.stdout
