"""The collector at a real API server. The Job controller is real, and the tests stand in for the kubelet."""

from __future__ import annotations

import json
import signal
import time

from finality.features.kubernetes.finalizer import FINALIZER
from serve.own_topics import command
from serve.served import write_config
from support.cases.running import finality
from support.systems.kubernetes_cluster import job_manifest
from support.waiting import until
from systems.kubernetes.watched_site import SITE, config_for, create_job, events_of, jobs_of, shows

RUNNING = {"running": {"startedAt": "2026-05-04T03:02:01Z"}}
NO_IMAGE = {"waiting": {"reason": "ImagePullBackOff", "message": 'Back-off pulling image "example.invalid/work:1"'}}
CONTRACT = """apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: once, tenant: TENANT}
spec: {selector: {source: kubernetes}, targetState: {phase: SUCCEEDED}, limits: {retries: 0}, settle: 1s}
"""


def apply_contract(config, tenant):
    config.with_name("once.yaml").write_text(CONTRACT.replace("TENANT", tenant))
    command(config, "contracts", "apply", "once.yaml")


def cron_job(name, **spec):
    metadata = {"name": name, "annotations": {"finality.dev/grace": "5s"}}
    template = {"spec": job_manifest(name)["spec"]}
    return {"metadata": metadata, "spec": {"schedule": "* * * * *", "jobTemplate": template, **spec}}


def test_each_way_to_end_gives_its_outcome_and_cause(cluster, serve, stack1, tmp_path):
    space = cluster.namespace("endings")
    config = config_for(tmp_path, stack1, cluster.kubeconfig, [space])
    site = serve(config)
    site.runs(*SITE, "kubernetes")
    apply_contract(config, space)
    crons = f"/apis/batch/v1/namespaces/{space}/cronjobs"
    cluster.request("POST", crons, cron_job("never-starts", startingDeadlineSeconds=0))
    cluster.request("POST", crons, cron_job("suspended", suspend=True))
    cluster.request("POST", crons, cron_job("interval", schedule="@every 1000h"))
    for name in ("good", "bad", "oom", "deleted", "paused"):
        create_job(cluster, space, name)
    create_job(cluster, space, "restarted", restart="OnFailure", backoffLimit=3)
    create_job(cluster, space, "indexed", completions=3, parallelism=3, completionMode="Indexed")
    create_job(cluster, space, "no-image", activeDeadlineSeconds=20)

    def pod(name):
        return cluster.open_pods(space, name)[0]

    cluster.set_pod(pod("no-image"), "Pending", NO_IMAGE)
    cluster.set_pod(pod("deleted"), "Running", RUNNING)
    cluster.request("PATCH", f"/apis/batch/v1/namespaces/{space}/jobs/paused", {"spec": {"suspend": True}})
    shows(site, space, "phase", {"no-image": "PENDING", "deleted": "RUNNING", "paused": "PAUSED"})
    cluster.request("PATCH", f"/apis/batch/v1/namespaces/{space}/jobs/paused", {"spec": {"suspend": False}})
    cluster.kubectl("delete", "job", "deleted", "-n", space)
    cluster.request("POST", f"/api/v1/namespaces/{space}/pods/{pod('oom')['metadata']['name']}/binding",
                {"metadata": {"name": pod("oom")["metadata"]["name"]}, "target": {"name": "node-3"}})  # fmt: skip
    cluster.end_pod(pod("oom"), 137, "OOMKilled")
    cluster.end_pod(pod("bad"), 3, message="table orders is missing")
    cluster.end_pod(pod("restarted"), 0, restarts=1)
    for one in (pod("good"), pod("paused"), *cluster.open_pods(space, "indexed", 3)):
        cluster.end_pod(one, 0)

    wanted = dict.fromkeys(("good", "paused", "indexed"), "SATISFIED") | {"deleted": "CANCELLED"}
    rows = shows(site, space, "outcome", wanted | dict.fromkeys(("bad", "oom", "restarted", "no-image"), "VIOLATED"))
    assert "exited with 3: table orders is missing" in rows["bad"]["message"]
    assert "ImagePullBackOff" in rows["no-image"]["message"]
    assert "OOMKilled" in rows["oom"]["message"]
    assert [row["display_name"] for row in site.get("jobs?label=node=node-3")["jobs"]] == ["oom"]
    assert not [name for name, row in rows.items() if "CONFLICT" in json.dumps(row)]
    missed = until(lambda: len(found := events_of(cluster, space, "ContractMissed")) == 4 and found, "four Events")
    assert "retries" in missed["restarted"]
    assert "no fixed times" in events_of(cluster, space, "ContractInvalid")["interval"]
    assert list(until(lambda: events_of(cluster, space, "RunMissed"), "a missed run", timeout_s=180)) == [
        "never-starts"
    ]


def ended_watches(cluster):
    """How many watches on the Jobs of one namespace have ended, by the API server's own count."""
    wanted = ('resource="jobs"', 'scope="namespace"', 'verb="WATCH"', "apiserver_request_total{")
    lines = cluster.http.get("/metrics").text.splitlines()
    return sum(float(line.split()[-1]) for line in lines if all(part in line for part in wanted))


def test_no_job_with_a_ttl_of_zero_is_lost_to_kills_and_a_restart_of_the_api_server(cluster, serve, stack1, tmp_path):
    space = cluster.namespace("short-lived")
    config = config_for(tmp_path, stack1, cluster.kubeconfig, [space], 'finalizer = true\nwatch_timeout = "10s"\n')
    site = serve(config, "--only", "ingest,reconciler,api")
    site.runs("ingest", "reconciler", "api")
    apply_contract(config, space)
    names = [f"j{number}" for number in range(500)]
    jobs = f"/apis/batch/v1/namespaces/{space}/jobs"
    started = []

    def start():
        started.append(finality(tmp_path / f"collector-{len(started)}.log", config, "run", "kubernetes"))

    def run(chosen, is_created=False):
        for name in () if is_created else chosen:
            create_job(cluster, space, name, ttlSecondsAfterFinished=0)
        for pod in cluster.open_pods(space, count=len(chosen)):
            cluster.end_pod(pod, int(pod["metadata"]["labels"]["job-name"][1:]) % 2)

    def left():
        return cluster.request("GET", jobs)["items"]

    try:
        before = ended_watches(cluster)
        start()
        checkpoint = f"/api/v1/namespaces/{space}/configmaps/finality-checkpoint"
        until(lambda: cluster.http.get(checkpoint).is_success, "the collector's first position")
        run(names[:100])
        until(lambda: ended_watches(cluster) >= before + 2, "the watch to be renewed twice", timeout_s=45)
        run(names[100:200])
        started[-1].kill()
        run(names[200:300])  # These come and go without a finalizer, so only the resumed watch shows them.
        start()
        shows(site, space, "source", dict.fromkeys(names[:300], "kubernetes"))
        for name in names[300:]:
            create_job(cluster, space, name, ttlSecondsAfterFinished=0)
        until(lambda: [bool(job["metadata"].get("finalizers")) for job in left()] == [True] * 200, "the finalizers")
        started[-1].kill()
        run(names[300:], is_created=True)
        until(lambda: all("deletionTimestamp" in job["metadata"] for job in left()), "the TTL to expire")
        # Kubernetes' garbage collector can stall on a Job whose Pods it was deleting when the API server went away.
        until(lambda: [job["metadata"]["finalizers"] for job in left()] == [[FINALIZER]] * 200, "the Pods' deletion")
        cluster.kill_api()
        start()
        cluster.start_api()
        rows = shows(
            site, space, "outcome", {name: ("SATISFIED", "VIOLATED")[int(name[1:]) % 2] for name in names}, 240
        )
        assert len(rows) == 500
        until(lambda: not left(), "the Jobs to be deleted")

        create_job(cluster, space, "held")
        until(lambda: left()[0]["metadata"].get("finalizers"), "the finalizer")
        started[-1].stop()
        assert command(config, "kubernetes", "release", "--json").document == {"released": [f"{space}/held"]}
        assert "finalizers" not in left()[0]["metadata"]
    finally:
        for process in started:
            process.kill()


def test_over_http_a_vanished_job_is_unproven_and_a_rotated_token_is_used(cluster, serve, stack1, tmp_path):
    space = cluster.namespace("remote")
    site = serve(write_config(tmp_path, stack1))
    site.runs(*SITE)
    apply_contract(tmp_path / "finality.toml", space)

    def log_in_as(account):
        cluster.kubectl("create", "serviceaccount", account, "-n", space)
        binding = ("rolebinding", account, "--clusterrole=cluster-admin", f"--serviceaccount={space}:{account}")
        cluster.kubectl("create", *binding, "-n", space)
        (tmp_path / "token").write_text(cluster.token_of(space, account))

    log_in_as("first")
    kubeconfig = cluster.write_kubeconfig("remote", {"tokenFile": str(tmp_path / "token")})
    remote = tmp_path / "remote.toml"
    remote.write_text(
        f'[kubernetes]\nenabled = true\nkubeconfig = "{kubeconfig}"\nnamespaces = ["{space}"]\n'
        f'lease_namespace = "{space}"\nurl = "{site.url}"\nselector = "watched=yes"\n'
    )
    replicas = [finality(tmp_path / f"replica-{number}.log", remote, "run", "kubernetes") for number in range(2)]
    try:
        for name in ("vanishes", "stays", "leaves"):
            create_job(cluster, space, name, labels={"watched": "yes"})
        shows(site, space, "phase", dict.fromkeys(("vanishes", "stays", "leaves"), "PENDING"))
        (leader,) = [replica for replica in replicas if "holds the Lease" in replica.output]
        log_in_as("second")
        cluster.kubectl("delete", "serviceaccount", "first", "-n", space)
        cluster.kubectl("label", "job", "leaves", "watched-", "-n", space)
        shows(site, space, "outcome", {"leaves": "UNPROVEN"})

        for replica in replicas:
            replica.signal(signal.SIGSTOP)
        leader.kill()
        cluster.kubectl("delete", "job", "vanishes", "-n", space)
        cluster.end_pod(cluster.open_pods(space, "stays")[0], 0)
        time.sleep(1)
        cluster.kill_api()
        cluster.start_api()
        next(replica for replica in replicas if replica is not leader).signal(signal.SIGCONT)
        shows(site, space, "outcome", {"vanishes": "UNPROVEN", "stays": "SATISFIED"})
        assert "deleted while the collector was away" in jobs_of(site, space)["vanishes"]["message"]
    finally:
        for replica in replicas:
            replica.kill()
