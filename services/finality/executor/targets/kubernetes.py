"""Kubernetes: a Job from a template, or a Deployment whose Pods are replaced.

The Job's name is made from the order, so a second one is refused by the cluster itself. A restart is what `kubectl
rollout restart` does: an annotation of the Pod template changes; here it names the order, so twice is once.

Source: Kubernetes API reference, "Job" and "Deployment"; "Jobs", section on names; "Accessing the API from a Pod".
"""

from __future__ import annotations

import os
from typing import Any

from finality.core.event import ORDER_LABEL
from finality.executor.action import Kubernetes, Secret
from finality.executor.http_client import Refused
from finality.executor.targets.means import Means

__all__ = ["kubernetes"]

_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"


def kubernetes(target: Kubernetes, means: Means) -> str:
    """See the module's head; what the cluster answered."""
    host, port = os.environ.get("KUBERNETES_SERVICE_HOST", ""), os.environ.get("KUBERNETES_SERVICE_PORT", "443")
    base = (target.url or (f"https://{host}:{port}" if host else "")).rstrip("/")
    if not base:
        raise Refused("the executor runs in no cluster: give the action the cluster's url and a token")
    inside = target.url is None
    token = target.token or (Secret(file=f"{_ACCOUNT}/token") if inside else None)
    http = means.http(target.ca_file or (f"{_ACCOUNT}/ca.crt" if inside else ""))
    headers = means.bearer(token)
    space = means.part(target.namespace)
    if target.job is not None:
        job = means.tree(target.job)
        job = {"apiVersion": "batch/v1", "kind": "Job", **job}
        job["metadata"] = {**job.get("metadata", {}), "name": means.mark}
        if means.is_rerun:
            _label(job, ("metadata", "labels"), means.order.id)
            _label(job, ("spec", "template", "metadata", "labels"), means.order.id)
        answer = http.change("POST", f"{base}/apis/batch/v1/namespaces/{space}/jobs", headers, job, done=(409,))
    else:
        assert target.restart is not None
        note = {ORDER_LABEL: means.order.id}
        change = {"spec": {"template": {"metadata": {"annotations": note}}}}
        place = f"{base}/apis/apps/v1/namespaces/{space}/deployments/{means.part(target.restart.deployment)}"
        headers = {**headers, "Content-Type": "application/strategic-merge-patch+json"}
        answer = http.change("PATCH", place, headers, change)
    return f"{answer.status} {answer.document.get('reason', '')}".strip() if answer.status else answer.text


def _label(manifest: dict[str, Any], path: tuple[str, ...], order: str) -> None:
    for name in path:
        manifest[name] = manifest.get(name) or {}
        manifest = manifest[name]
        if not isinstance(manifest, dict):
            raise Refused(f"{name} in the Job's manifest is not a mapping; correct the action")
    manifest[ORDER_LABEL] = order
