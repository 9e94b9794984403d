"""After an outage or a forced failover, the placer counts the cluster's Pods before it grants a claim."""

from __future__ import annotations

from support.waiting import until
from systems.placer.placed_site import add_node, add_pod


def test_the_second_site_recounts_and_lets_running_claims_stay(placed, cluster):
    namespace = cluster.namespace("recount")
    only = {"nodes": ["recounted"]}
    add_node(cluster, "recounted", "far", cpu="10")
    placed.configure(f'max_lease = "10s"\nclusters.k8s.kubeconfig = "{cluster.kubeconfig}"\n', ("primary", "dr"))
    primary = placed.start_site()
    placer = placed.start_placer()
    assert placed.claim("running", 3, **only).is_success
    dr = placed.start_site("copier", site="dr")
    until(lambda: dr.page("/readyz")[0] == 200, "the second site")

    for served in (placer, primary):
        served.process.kill()
    pod = add_pod(cluster, namespace, "meanwhile", "5", nodeName="recounted")
    placer = placed.start_placer("dr")
    assert "site primary is active" in placed.claim("new", 1, **only).json()["detail"]
    placed.command("site", "takeover", "--forced", "--accept-fork")

    def renew():
        return placed.claim("running", 3, running_on="recounted")

    until(lambda: renew().is_success, lambda: f"the renewal: {renew().text}")
    early = placed.claim("new", 1, **only)
    assert early.status_code == 503
    assert early.json()["detail"][:32] == "after a failover, only renewals "
    assert placed.claim("invented", 3, running_on="recounted").status_code == 409
    until(lambda: renew().is_success and placed.claim("large", 3, **only).status_code == 409, "the wait to end")
    assert placed.claim("new", 2, **only).is_success, "10 cores hold the Pod, the old claim and two more"
    placed.request("DELETE", "claims/new").raise_for_status()

    cluster.kill_api()
    try:
        until(lambda: placer.page("/readyz")[0] == 503, "the placer to notice the outage")
        assert placed.claim("blind", 1, **only).status_code == 503
    finally:
        cluster.start_api()
    cluster.end_pod(pod, 0)
    until(lambda: placed.claim("after", 7, **only).is_success, "the ended Pod to free its cores")
    cluster.request("DELETE", "/api/v1/nodes/recounted")
