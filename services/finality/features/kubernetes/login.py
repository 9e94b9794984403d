"""Where a cluster's API server is and how to authenticate there, from a Pod's account or a kubeconfig."""

from __future__ import annotations

import json
import os
import ssl
import subprocess
import tempfile
import time
from base64 import b64decode
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import yaml

from finality.core.errors import DependencyError, UsageError
from finality.formats.text_files import decode_file

_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_PLUGIN_S = 60.0
_KEPT_S = 300.0  # how long a plugin's token is used, unless the server rejects it sooner
_MAX_BYTES = 4 << 20


class Login:
    """A cluster's address and credentials.

    `cluster` and `user` are kubeconfig entries, whose relative paths start at `folder`.
    """

    def __init__(self, cluster: Mapping[str, Any], user: Mapping[str, Any], namespace: str, folder: Path) -> None:
        self.server = str(cluster["server"]).rstrip("/")
        self.proxy = cluster.get("proxy-url")
        self.namespace = namespace
        self._cluster = cluster
        self._user = user
        self._folder = folder
        self._issued = (0.0, "")

    def tls(self) -> ssl.SSLContext:
        """Build the TLS context. Raises `OSError` or `ValueError` for an unusable certificate."""
        authority = self._pem(self._cluster, "certificate-authority")
        context = ssl.create_default_context(cadata=authority.decode() or None)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # The CAs of older clusters lack extensions that this demands.
        if self._cluster.get("insecure-skip-tls-verify"):
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        if certificate := self._pem(self._user, "client-certificate"):
            with tempfile.NamedTemporaryFile() as file:
                file.write(certificate + b"\n" + self._pem(self._user, "client-key"))
                file.flush()
                context.load_cert_chain(file.name, password=str)
        return context

    def token(self) -> str:
        """The bearer token, or "". A token file is read each time, because the kubelet rotates it."""
        if path := self._user.get("tokenFile"):
            try:
                return (self._folder / str(path)).read_text("ascii").strip()
            except (OSError, ValueError) as error:
                raise DependencyError(f"the Kubernetes token in {path} cannot be read: {error}") from None
        if not self._user.get("exec"):
            return str(self._user.get("token", ""))
        if not self._issued[1] or time.monotonic() > self._issued[0]:
            self._issued = (time.monotonic() + _KEPT_S, _run_plugin(self._user["exec"], self._folder))
        return self._issued[1]

    def rejected(self) -> None:
        """Discard the cached token after a 401 response, so that the credential plugin issues a new one."""
        self._issued = (0.0, "")

    def _pem(self, entry: Mapping[str, Any], name: str) -> bytes:
        if entry.get(f"{name}-data"):
            return b64decode(entry[f"{name}-data"])
        return (self._folder / str(entry[name])).read_bytes() if entry.get(name) else b""


def login_of(kubeconfig: str, context: str) -> Login:
    """Return the cluster's address and credentials. Raises `UsageError`.

    Without a `kubeconfig`, it uses the Pod's service account, or else kubectl's configuration.
    """
    host = os.environ.get("KUBERNETES_SERVICE_HOST")
    if host and not kubeconfig:
        if not (_ACCOUNT / "token").exists():
            raise UsageError("this Pod has no service account token; set automountServiceAccountToken to true")
        server = f"https://{f'[{host}]' if ':' in host else host}:{os.environ.get('KUBERNETES_SERVICE_PORT', '443')}"
        cluster = {"server": server, "certificate-authority": "ca.crt"}
        return Login(cluster, {"tokenFile": "token"}, (_ACCOUNT / "namespace").read_text("ascii").strip(), _ACCOUNT)
    path = Path(
        kubeconfig or os.environ.get("KUBECONFIG", "").partition(os.pathsep)[0] or "~/.kube/config"
    ).expanduser()
    try:
        with path.open("rb") as file:
            document = yaml.safe_load(decode_file(file.read(_MAX_BYTES), path))
        chosen = _entry(document, "context", context or document["current-context"])
        user = _entry(document, "user", chosen["user"]) if chosen.get("user") else {}
        login = Login(
            _entry(document, "cluster", chosen["cluster"]), user, chosen.get("namespace", "default"), path.parent
        )
        login.tls()
    except OSError as error:
        reason = f"{error.filename}: {error.strerror}" if error.filename else str(error)
        raise UsageError(f"the kubeconfig {path} cannot be used ({reason}); set kubernetes.kubeconfig") from None
    except yaml.YAMLError, ValueError, TypeError, AttributeError, RecursionError:
        raise UsageError(f"{path} is not a valid kubeconfig; check it with 'kubectl config view'") from None
    except KeyError as error:
        raise UsageError(f"the kubeconfig {path} has no {error.args[0]}; check kubernetes.context") from None
    return login


def _entry(document: Mapping[str, Any], kind: str, name: str) -> Mapping[str, Any]:
    for row in document.get(f"{kind}s") or ():
        if row.get("name") == name:
            return dict(row.get(kind) or {})
    raise KeyError(f"{kind} {name!r}")


def _run_plugin(plugin: Mapping[str, Any], folder: Path) -> str:
    """The token from a credential plugin, such as those of EKS, GKE and AKS."""
    program = str(plugin.get("command", ""))
    asked = {"apiVersion": plugin.get("apiVersion"), "kind": "ExecCredential", "spec": {"interactive": False}}
    variables = {row["name"]: row["value"] for row in plugin.get("env") or ()}
    try:
        done = subprocess.run(
            [str(folder / program) if os.sep in program else program, *(plugin.get("args") or ())],
            env={**os.environ, **variables, "KUBERNETES_EXEC_INFO": json.dumps(asked)},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=_PLUGIN_S,
            check=True,
        )
        return str(json.loads(done.stdout)["status"]["token"])
    except (OSError, subprocess.SubprocessError, ValueError, KeyError, TypeError) as error:
        raise DependencyError(
            f"the kubeconfig's plugin {program} gave no token ({type(error).__name__}); try it with kubectl"
        ) from None
