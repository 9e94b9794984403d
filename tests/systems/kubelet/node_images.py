"""Images for the test node, as archives that containerd imports. Building them needs neither Docker nor a registry."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from hashlib import file_digest, sha256
from io import BytesIO
from pathlib import Path

from support.machine_lock import machine_lock
from support.servers.environments import HOME
from support.tree import ROOT

BUSYBOX = "busybox:1"
FINALITY = "registry.example/finality:1"
SCHEDULER = "registry.example/kube-scheduler:1"
_RECIPE = (
    "deploy/locks/image.txt",
    "deploy/image/packages",
    "deploy/local-images/unpack",
    "deploy/local-images/python",
)


def run(*words):
    done = subprocess.run(words, cwd=ROOT, capture_output=True, text=True, timeout=900, check=False)
    assert done.returncode == 0, f"{words}: {(done.stdout + done.stderr)[-2000:]}"
    return done.stdout.strip()


def write_images(folder, scheduler):
    """Write BusyBox (also the sandbox image), a kube-scheduler, and Finality as its Dockerfile describes it."""
    folder.mkdir()
    with tempfile.TemporaryDirectory() as name:
        work = Path(name)
        (work / "busybox/bin").mkdir(parents=True)
        shutil.copy("/bin/busybox", work / "busybox/bin")
        for applet in set(run("/bin/busybox", "--list").split()) - {"busybox"}:
            (work / "busybox/bin" / applet).symlink_to("busybox")
        settings = {"Cmd": ["sleep", "1000000"], "Env": ["PATH=/bin"]}
        _write_image(folder / "busybox.tar", BUSYBOX, settings, [_layer(work / "busybox")])
        (work / "scheduler/usr/bin").mkdir(parents=True)
        shutil.copy(scheduler, work / "scheduler/usr/bin")
        layers = [_dependencies(), _layer(work / "scheduler")]  # The program needs the C library.
        _write_image(folder / "scheduler.tar", SCHEDULER, {"Env": ["PATH=/usr/bin"]}, layers)

        run("deploy/image/wheel", work)
        run("deploy/local-images/native", work / "own")
        with zipfile.ZipFile(next(work.glob("*.whl"))) as wheel:
            wheel.extractall(work / "own/opt/finality")
        run(sys.executable, "-m", "compileall", "-q", "-s", work / "own", "-p", "/", work / "own")
        _write_image(folder / "finality.tar", FINALITY, _settings(), [_dependencies(), _layer(work / "own")])


def _settings():
    text = (ROOT / "deploy/image/Dockerfile").read_text().replace("\\\n", " ")
    said = dict(re.findall(r"^([A-Z]+) (.*)", text, re.MULTILINE))
    variables = ["PATH=/usr/local/bin:/usr/bin", *said["ENV"].split()]
    entrypoint = json.loads(said["ENTRYPOINT"])
    return {"Env": variables, "User": said["USER"], "WorkingDir": said["WORKDIR"], "Entrypoint": entrypoint}


def _dependencies():
    """The layer with Debian, Python and the locked packages. It is kept until its recipe changes."""
    digest = sha256(b"".join((ROOT / path).read_bytes() for path in _RECIPE)).hexdigest()[:12]
    kept = HOME / f"image-{digest}.tar"
    with machine_lock("environment-image"):
        if not kept.exists():
            HOME.mkdir(exist_ok=True)
            with tempfile.TemporaryDirectory(dir=HOME) as name:
                root = Path(name, "root")
                run("deploy/local-images/unpack", root, "libstdc++6", "openssl", "tzdata")
                run("deploy/local-images/python", root)
                python = (root / "usr/local/bin/python3").readlink().name
                run("deploy/image/packages", _architecture(), python.removeprefix("python"), root / "opt/finality")
                for own in (root / "opt/finality").glob("finality*"):
                    shutil.rmtree(own)
                run("chroot", root, "/usr/local/bin/python3", "-m", "compileall", "-q", "/opt/finality")
                _layer(root).rename(kept)
    return kept


def _architecture():
    return run("dpkg", "--print-architecture")


def _layer(root):
    run("tar", "-C", root, "-cf", root.with_suffix(".tar"), ".")
    return root.with_suffix(".tar")


def _write_image(path, name, settings, layers):
    digests = []
    with tarfile.open(path, "w") as archive:
        for layer in layers:
            archive.add(layer, layer.name)
            with layer.open("rb") as content:
                digests.append(f"sha256:{file_digest(content, 'sha256').hexdigest()}")
        rootfs = {"type": "layers", "diff_ids": digests}
        config = {"architecture": _architecture(), "os": "linux", "config": settings, "rootfs": rootfs}
        manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": [layer.name for layer in layers]}]
        for file, document in {"config.json": config, "manifest.json": manifest}.items():
            member = tarfile.TarInfo(file)
            data = json.dumps(document).encode()
            member.size = len(data)
            archive.addfile(member, BytesIO(data))
