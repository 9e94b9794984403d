"""What the Kubernetes tests share: a site's settings for a cluster, and its jobs by name."""

from __future__ import annotations

from serve.served import write_config
from support.systems.kubernetes_cluster import job_manifest
from support.waiting import until

SITE = ("ingest", "reconciler", "projector", "api", "validator")


def config_for(folder, stack, kubeconfig, namespaces, more=""):
    table = f'[kubernetes]\nenabled = true\nkubeconfig = "{kubeconfig}"\nnamespaces = {list(namespaces)}\n'
    config = write_config(folder, stack, more=f'{table}lease_namespace = "{namespaces[0]}"\n{more}')
    config.write_text(f"max_source_lag_s = 2\n{config.read_text()}")
    return config


def create_job(cluster, namespace, name, **spec):
    return cluster.request("POST", f"/apis/batch/v1/namespaces/{namespace}/jobs", job_manifest(name, **spec))


def jobs_of(site, tenant):
    """The rows of the API's list, by name."""
    found = {}
    after = ""
    while (page := site.get(f"jobs?tenant={tenant}&limit=1000{after}")) is not None:
        found |= {row["display_name"]: row for row in page["jobs"]}
        if not page["next"]:
            break
        after = f"&cursor={page['next']}"
    return found


def shows(site, tenant, field, wanted, timeout_s=120):
    """Wait until the named jobs have these values in a field."""

    def wrong():
        rows = jobs_of(site, tenant)
        seen = {name: rows.get(name, {}).get(field) for name in wanted}
        return {name: value for name, value in seen.items() if value != wanted[name]}

    until(lambda: not wrong(), lambda: f"{field}, which is {str(wrong())[:1500]}; {site.process}", timeout_s=timeout_s)
    return jobs_of(site, tenant)


def events_of(cluster, namespace, reason):
    found = cluster.request("GET", f"/api/v1/namespaces/{namespace}/events?fieldSelector=reason={reason}")["items"]
    return {row["involvedObject"]["name"]: row["message"] for row in found}
