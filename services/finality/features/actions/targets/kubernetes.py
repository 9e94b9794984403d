"""The Kubernetes target, which creates a Job from a template, copies a Job, or restarts a Deployment.

The Job's name is derived from the request ID, so the cluster itself rejects a duplicate. A restart changes an
annotation of the Pod template, like `kubectl rollout restart`. The annotation holds the request ID, so a restart is
idempotent.

The executor removes the status, the generated selector and the generated labels, and the API server rejects unknown
fields. The new Job's TTL is raised to the request's `expires`, because its existence is what prevents a duplicate.

Source: Kubernetes API reference, "Job" and "Deployment"; "Jobs", section on names; "Accessing the API from a Pod".
"""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from typing import Any

from finality.core.event import ORDER_LABEL
from finality.features.actions.action_file import Kubernetes, Secret
from finality.features.actions.http_client import Answer, Away, Http, Refused
from finality.features.actions.targets.execution_context import ExecutionContext

_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"
_UID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_SERVER_FIELDS = ("creationTimestamp", "generation", "managedFields", "resourceVersion", "selfLink", "uid")
_GENERATED = ("controller-uid", "job-name", "batch.kubernetes.io/controller-uid", "batch.kubernetes.io/job-name")
# With these annotations, a copy would count as a scheduled run, or a deployment tool would take it for its own.
_NOT_COPIED = ("batch.kubernetes.io/", "kubectl.kubernetes.io/", "argocd.argoproj.io/", "helm.sh/", "meta.helm.sh/")


def kubernetes(target: Kubernetes, means: ExecutionContext) -> str:
    """Execute a Kubernetes action, and return a summary of the response."""
    host = os.environ.get("KUBERNETES_SERVICE_HOST", "")
    port = os.environ.get("KUBERNETES_SERVICE_PORT", "443")
    host = f"[{host}]" if ":" in host else host
    base = (target.url or (f"https://{host}:{port}" if host else "")).rstrip("/")
    if not base:
        raise Refused("the executor runs in no cluster: give the action the cluster's url and a token")
    inside = target.url is None
    token = target.token or (Secret(file=f"{_ACCOUNT}/token") if inside else None)
    http = means.http(target.ca_file or (f"{_ACCOUNT}/ca.crt" if inside else ""))
    headers = means.bearer(token)
    space = means.part(target.namespace)
    if target.restart is not None:
        change = {"spec": {"template": {"metadata": {"annotations": {ORDER_LABEL: means.order.id}}}}}
        place = f"{base}/apis/apps/v1/namespaces/{space}/deployments/{means.part(target.restart.deployment)}"
        headers = {**headers, "Content-Type": "application/strategic-merge-patch+json"}
        return _write(http, "PATCH", place, headers, change)
    jobs = f"{base}/apis/batch/v1/namespaces/{space}/jobs"
    if not target.copy:
        return _write(http, "POST", jobs, headers, _new_job(means.tree(target.job), means))
    if means.is_again:  # The original may be gone by now.
        earlier = http.ask("GET", f"{jobs}/{means.mark}", headers, accepted=(404,))
        if earlier.status != 404:
            earlier.object_with("Kubernetes", "metadata")
            return f"{means.mark} was created before"
    if means.values["kind"] != "job" or not means.order.name:
        raise Refused("copy needs a Kubernetes Job with its name; select kind: job")
    original = http.ask("GET", f"{jobs}/{means.part('${name}')}", headers)
    return _write(http, "POST", jobs, headers, _new_job(_copy_of(original, means), means))


def _write(http: Http, method: str, place: str, headers: Mapping[str, str], body: dict[str, Any]) -> str:
    place += "?fieldValidation=Strict"  # The API server would otherwise drop a misspelt field.
    answer = http.change(method, place, headers, body, done=(409,))
    if http.is_rehearsal:
        http.ask(method, f"{place}&dryRun=All", headers, body).object_with("Kubernetes", "metadata")
        return "dry run: the API server accepts it"
    if answer.status != 409:
        answer.object_with("Kubernetes", "metadata")
        return str(answer.status)
    if answer.object_with("Kubernetes").get("reason") != "AlreadyExists":
        raise Away(answer.text)  # For example, another request has updated the namespace's quota at the same time.
    return "409 AlreadyExists"


def _copy_of(answer: Answer, means: ExecutionContext) -> dict[str, Any]:
    """Return a Job's manifest without its owner, status and selector. Placeholders in it are not substituted."""
    job = answer.object_with("Kubernetes", "metadata", "spec")
    uid = means.values["id"]
    if _UID.fullmatch(uid) and _part(job, "metadata").get("uid") != uid:
        raise Refused(f"the Job {means.order.name} has been replaced by another Job of that name")
    notes = _part(job, "metadata", "annotations")
    metadata = {
        "labels": _part(job, "metadata", "labels"),
        "annotations": {name: text for name, text in notes.items() if not name.startswith(_NOT_COPIED)},
    }
    spec = {name: value for name, value in _part(job, "spec").items() if name not in ("manualSelector", "suspend")}
    return {"metadata": metadata, "spec": spec}


def _new_job(manifest: dict[str, Any], means: ExecutionContext) -> dict[str, Any]:
    """Prepare a Job manifest for creation: set its name and rerun label, and remove server-generated fields."""
    job = {"apiVersion": "batch/v1", "kind": "Job", **manifest}
    job.pop("status", None)
    metadata = _part(job, "metadata")
    spec = _part(job, "spec")
    for name in _SERVER_FIELDS:
        metadata.pop(name, None)
    metadata["name"] = means.mark
    generated = () if spec.get("manualSelector") else _GENERATED
    if generated:
        spec.pop("selector", None)
    for labels in (_part(metadata, "labels"), _part(spec, "template", "metadata", "labels")):
        for name in generated:
            labels.pop(name, None)
        if means.is_rerun:
            labels[ORDER_LABEL] = means.order.id
    if isinstance(ttl := spec.get("ttlSecondsAfterFinished"), int):  # Only the Job's existence prevents a second one.
        spec["ttlSecondsAfterFinished"] = max(ttl, int(means.order.expires_after) // 10**9)
    return job


def _part(manifest: dict[str, Any], *path: str) -> dict[str, Any]:
    """The mapping at this path, which is added if it is missing."""
    for name in path:
        manifest[name] = manifest.get(name) or {}
        manifest = manifest[name]
        if not isinstance(manifest, dict):
            raise Refused(f"{name} in the Job's manifest is not a mapping; correct the action")
    return manifest
