"""A real S3-compatible server: MinIO, from the PATH or else installed from conda-forge with micromamba."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from finality.lab.stack.tcp_ports import choose_ports
from finality.options import ArchiveOptions
from support.cases.running import Running
from support.machine_lock import machine_lock
from support.waiting import until

_PACKAGE = "minio-server=2025.01.20.14.49.07"
_USER = "archiver"
_PASSWORD = "a-password-for-tests"
_REGION = "us-east-1"
_BUCKET = "audit"


@machine_lock("minio")
def minio_program() -> str:
    """The path of the server."""
    home = Path(sys.prefix) / "minio"
    found = shutil.which("minio", path=os.pathsep.join([str(home / "bin"), os.environ.get("PATH", os.defpath)]))
    if found is not None:
        return found
    assert shutil.which("micromamba"), "the tests of the archive need MinIO: put minio or micromamba on the PATH"
    shutil.rmtree(home, ignore_errors=True)
    command = ["micromamba", "create", "-q", "-y", "-p", str(home), "-c", "conda-forge", _PACKAGE]
    done = subprocess.run(command, capture_output=True, text=True, timeout=900, check=False)
    assert done.returncode == 0, f"MinIO could not be installed: {done.stderr[-2000:]}"
    return str(home / "bin" / "minio")


@contextmanager
def running_minio(folder: Path, is_locked: bool = False) -> Iterator[ArchiveOptions]:
    """A server with one empty bucket, and the options of an archive in it."""
    (port,) = choose_ports(1)
    settings = {"ROOT_USER": _USER, "ROOT_PASSWORD": _PASSWORD, "BROWSER": "off", "UPDATE": "off"}
    variables = {"HOME": str(folder), **{f"MINIO_{name}": value for name, value in settings.items()}}
    command = [minio_program(), "server", "--quiet", "--address", f"127.0.0.1:{port}", str(folder / "minio")]
    server = Running("minio", command, folder / "minio.log", folder, {**os.environ, **variables})
    endpoint = f"http://127.0.0.1:{port}"
    login = {"aws_access_key_id": _USER, "aws_secret_access_key": _PASSWORD, "region_name": _REGION}
    client = boto3.client("s3", endpoint_url=endpoint, config=Config(retries={"total_max_attempts": 1}), **login)

    def has_bucket() -> bool:
        assert server.code is None, server
        try:
            client.create_bucket(Bucket=_BUCKET, ObjectLockEnabledForBucket=is_locked)
        except BotoCoreError, ClientError:
            return False
        return True

    try:
        until(has_bucket, lambda: f"a bucket at {server}")
        yield ArchiveOptions(f"s3://{_BUCKET}/finality", "1s", endpoint, _REGION, _USER, _PASSWORD)
    finally:
        server.kill()
