"""Boots the guest's Debian with systemd-nspawn, which runs its systemd at full speed on this machine's kernel."""

from __future__ import annotations

import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from tempfile import mkdtemp

from support.engine.installing import PATH, install_packages
from support.guest.root_folder import debian_root
from support.machine_lock import machine_lock
from support.shell import Shell
from support.waiting import until


class Container:
    """A machine whose files are below `root`. It sees the folder `shared` under the same path as the test does."""

    def __init__(self, root: Path, shared: Path) -> None:
        self.root = root
        self._shared = shared

    @contextmanager
    def booted(self, *options: str) -> Iterator[Shell]:
        """Yield a shell of root, and shut the machine down afterwards. It uses this machine's network by default."""
        folder = Path(mkdtemp(dir=self._shared, prefix="boot-"))
        command = ["systemd-nspawn", "--boot", "--quiet", "--register=no", "--keep-unit", "--console=read-only"]
        command += [f"--directory={self.root}", f"--bind={self._shared}", "--link-journal=no", *options]
        with (folder / "console.log").open("wb") as console:
            nspawn = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=console, stderr=console)

        def init() -> str:
            assert nspawn.poll() is None, (folder / "console.log").read_text(errors="replace")
            children = Path(f"/proc/{nspawn.pid}/task/{nspawn.pid}/children").read_text().split()
            return next((pid for pid in children if Path(f"/proc/{pid}/root/run/systemd/private").exists()), "")

        try:
            with closing(Shell(folder)) as shell:
                pid = until(init, "systemd to start")
                variables = "HOME=/srv PATH=/usr/local/bin:/usr/sbin:/usr/bin"
                shell.run(f"exec nsenter --all --target {pid} env -i {variables} bash")
                shell.run("systemctl is-system-running --wait")
                yield shell
        finally:
            nspawn.send_signal(signal.SIGTERM)
            nspawn.wait(180)


@contextmanager
def fresh_container(folder: Path, shared: Path) -> Iterator[Container]:
    """Yield a machine that has not been booted yet. Its changes are kept in `folder`, and deleted afterwards."""
    if not shutil.which("systemd-nspawn", path=PATH):
        install_packages(["systemd-container"])
    with machine_lock("guest"):
        debian = debian_root()
    root, changes, work = (folder / name for name in (folder.name, "changes", "work"))
    for part in (root, changes, work):
        part.mkdir(parents=True)
    layers = f"lowerdir={debian},upperdir={changes},workdir={work}"
    subprocess.run(["mount", "-t", "overlay", "-o", layers, "overlay", root], check=True)
    try:
        for left in ("opt/finality", "opt/checks"):  # The virtual machine's tests put these into the cached Debian.
            shutil.rmtree(root / left, ignore_errors=True)
        yield Container(root, shared)
    finally:
        subprocess.run(["umount", "--lazy", root], check=True)
        shutil.rmtree(folder, ignore_errors=True)
