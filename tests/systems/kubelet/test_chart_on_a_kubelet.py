"""The chart and real Jobs on a real kubelet. The tests run in order, and share the release of docs/operate/HELM.md."""

from __future__ import annotations

import json
import shlex
import time
from contextlib import closing, suppress

import pytest

from manual.pages import blocks
from serve.served import request
from support.released_source import LAST_RELEASE
from support.systems.daemons import Daemons
from support.systems.kubernetes_cluster import job_manifest
from support.waiting import until
from support.workloads.declared import shows_working
from systems.kubelet.kubelet_node import API, KAFKA, NODE, REDIS, running_node, running_servers, shell
from systems.kubernetes.test_applied_resources import has_status, resource
from systems.kubernetes.test_watched_jobs import cron_job
from systems.kubernetes.watched_site import events_of, jobs_of, shows

DASHBOARD = "http://127.0.0.1:8080"
IMAGE = "--set image.repository=registry.example/finality --set-string image.tag=1"
CLUSTER_WIDE = "kubectl get clusterroles,clusterrolebindings,validatingwebhookconfigurations -o name"
ONCE = {"selector": {"source": "kubernetes"}, "targetState": {"phase": "SUCCEEDED"}, "settle": "1s"}
FOR_EVER = "trap 'exit 143' TERM; sleep 1000 & wait"


def manual_steps():
    """The commands under "Steps", with this cluster's addresses. A here-document belongs to its command."""
    (block,) = [block for block in blocks("operate/HELM.md") if block.heading == "Steps"]
    lines = iter(block.lines)
    commands = []
    for line in lines:
        document = [*iter(lines.__next__, "END"), "END"] if line.endswith("<<END") else []
        commands.append("\n".join([line, *document]).replace("kafka:9092", KAFKA).replace("redis:6379", REDIS))
    return commands


def only_left(cluster, namespace, wanted):
    """Wait until these are all that remains of a release. docs/operate/HELM.md lists them."""
    kinds = "all,secrets,configmaps,leases,serviceaccounts,roles,rolebindings,pdb,networkpolicies"

    def left():
        return set(shell(cluster, f"kubectl -n {namespace} get {kinds} -o name").split())

    until(lambda: {name for name in left() if "/finality" in name} == wanted, lambda: f"{wanted}, not {left()}")


class Release:
    """What a user has after the manual's steps. printed: the output of each step."""

    def __init__(self, cluster, forwards):
        self.cluster = cluster
        self._forwards = forwards
        *commands, self._forward = manual_steps()
        self.printed = [shell(cluster, command) for command in commands]
        self.token = self.printed[-1].strip()
        forwards.start("forward", shlex.split(self._forward), lambda: "Forwarding" in forwards.log("forward"))

    @property
    def process(self):
        """What a failed wait reports: the Pods, and the end of the release's logs."""
        logs = "kubectl logs -l app.kubernetes.io/instance=finality --prefix --tail 12 --max-log-requests 20"
        return shell(self.cluster, f"kubectl get pods,jobs -A; {logs} | cut -c 1-400")

    def get(self, path):
        """The JSON response, or None. The port forward is started again if its Pod or the API server was replaced."""
        with suppress(OSError):
            status, text = request(f"{DASHBOARD}/api/v1/{path}", token=self.token)
            assert status in (200, 401, 503), text  # A new token takes a moment to reach the API.
            return json.loads(text) if status == 200 else None
        self._forwards.stop("forward")
        known = self._forwards.log("forward")
        self._forwards.start("forward", shlex.split(self._forward), lambda: self._forwards.log("forward") != known)
        return None

    def namespace(self, name, spec=ONCE):
        """A new namespace whose Jobs have a contract."""
        self.cluster.kubectl("apply", "-f", "-", given=resource(self.cluster.namespace(name), "jobs", spec))
        has_status(self.cluster, name, "jobs", "Applied")
        return name

    def run(self, namespace, name, script, container=None, **spec):
        """Create a Job that runs a shell script."""
        job = job_manifest(name, **spec)
        pod = job["spec"]["template"]["spec"]
        pod["containers"][0] |= {"image": "busybox:1", "command": ["sh", "-c", script], **(container or {})}
        pod["terminationGracePeriodSeconds"] = 2
        self.cluster.request("POST", f"/apis/batch/v1/namespaces/{namespace}/jobs", job)

    def change(self, namespace, name, **spec):
        self.cluster.request("PATCH", f"/apis/batch/v1/namespaces/{namespace}/jobs/{name}", {"spec": spec})

    def jobs(self, namespace, query=""):
        return self.cluster.request("GET", f"/apis/batch/v1/namespaces/{namespace}/jobs{query}")["items"]


@pytest.fixture(scope="module")
def node():
    with running_node() as cluster, running_servers(cluster):
        yield cluster


@pytest.fixture(scope="module")
def release(node):
    """The CronJobs are created first, so that the tests' waits for a scheduled time overlap."""
    crons = f"/apis/batch/v1/namespaces/{node.namespace('schedules')}/cronjobs"
    node.request("POST", crons, cron_job("never-starts", startingDeadlineSeconds=0))
    node.request("POST", crons, cron_job("suspended", suspend=True))
    with closing(Daemons(node.folder, node.variables)) as forwards:
        yield Release(node, forwards)


@pytest.fixture(scope="module")
def acting(release):
    """The release after an upgrade that adds the finalizer, and an executor that may create Jobs in `reruns`."""
    action = {
        "apiVersion": "finality.dev/v1alpha1",
        "kind": "Action",
        "metadata": {"name": "again", "tenant": "reruns"},
    }
    actions = {"again.yaml": json.dumps(action | {"spec": {"kubernetes": {"copy": True}}})}
    values = {
        "executor": {"enabled": True, "jobNamespaces": [release.cluster.namespace("reruns")], "actions": actions},
        "extraConfig": f'[actions]\nfolder = "/etc/actions"\ntargets = ["https://{API}"]\n',
        "kubernetes": {"finalizer": True, "settings": {"watch_timeout": "10s"}},
    }
    shell(release.cluster, f"helm upgrade finality deploy/helm --reuse-values --wait -f - <<<'{json.dumps(values)}'")
    return release


@shows_working("check-build")
def test_an_upgrade_from_the_released_chart_keeps_the_site_and_its_data(node):
    """Both charts run this checkout's image. `tests/containers/compose` upgrades between two images."""
    config = f'namespace = "old"\n[sites.primary]\nkafka = {{"bootstrap.servers" = "{KAFKA}"}}\n'
    config += f'redis = {{url = "redis://{REDIS}/1"}}\nvoters = ["r0"]\n'
    values = {"config": config, "voters": {"replicas": 1}, "ingest": {"replicas": 1}, "setup": {"partitions": 1}}
    given = f"-n {node.namespace('old')} {IMAGE} --wait -f - <<<'{json.dumps(values)}'"
    inside = "kubectl -n old exec -i statefulset/finality-voter -- python3 -m finality"
    event = json.dumps({"job": "acme/canonical/default/run/before", "phase": "SUCCEEDED"})
    shell(node, f"git archive {LAST_RELEASE} deploy/helm | tar -x -C {node.folder}")
    shell(node, f"helm install finality {node.folder}/deploy/helm {given}")
    shell(node, f"{inside} replay --source canonical - <<<'{event}'")
    before = shell(node, CLUSTER_WIDE)
    assert "--cascade=orphan" in shell(node, f"! helm upgrade finality deploy/helm {given} 2>&1")
    shell(node, "kubectl -n old delete statefulset finality-voter --cascade=orphan")
    shell(node, f"helm upgrade finality deploy/helm {given.replace(' --wait', '')}")
    shell(node, "kubectl -n old delete pod finality-voter-0")
    shell(node, "kubectl -n old rollout status statefulset/finality-voter --timeout 5m")
    assert "scratch-finality-voter-0" in shell(node, "kubectl -n old get pod finality-voter-0 -o yaml")
    assert shell(node, CLUSTER_WIDE) == before
    shell(node, f"{inside} replay --source canonical - <<<'{event.replace('before', 'after')}'")
    until(lambda: shell(node, f"{inside} jobs list --json").count("/run/") >= 2, "both jobs")
    checked = "helm upgrade finality deploy/helm -n old --reuse-values --set checkBuild.enabled=true"
    assert "check-build" in shell(node, f"! {checked} --set image.repository=busybox --set-string image.tag=1 2>&1")
    assert "busybox" not in shell(node, "kubectl -n old get statefulsets,deployments -o yaml")
    shell(node, checked)
    assert "Succeeded" in shell(node, "helm test finality -n old")
    shell(node, "helm uninstall finality -n old --wait")
    only_left(node, "old", {"pod/finality-test"})


@shows_working("voter", "ingest", "kubernetes")
def test_each_way_to_end_gives_its_outcome_cause_and_node(release):
    cluster = release.cluster
    space = release.namespace("endings")
    broken = resource(space, "broken", ONCE | {"expect": {"cron": "99 5 * * *"}})
    assert "not a valid schedule" in cluster.kubectl("apply", "-f", "-", given=broken, code=1)
    indexed = {"completions": 2, "parallelism": 2, "completionMode": "Indexed"}
    release.run(space, "good", "true")
    release.run(space, "backoff", "exit 1", backoffLimit=1)
    release.run(space, "restarts", "echo no lock >/dev/termination-log; exit 5", restart="OnFailure", backoffLimit=1)
    release.run(space, "message", "echo table orders is missing >/dev/termination-log; exit 3")
    release.run(space, "oom", "sleep 1; tail /dev/zero", {"resources": {"limits": {"memory": "32Mi"}}})
    release.run(space, "no-image", "true", {"image": "127.0.0.1:5000/missing:1"})
    release.run(space, "indexed", "true", **indexed)
    release.run(
        space, "bad-index", "exit $((JOB_COMPLETION_INDEX * 7))", **indexed, backoffLimit=9, backoffLimitPerIndex=0
    )
    release.run(space, "paused", FOR_EVER)
    for name in ("deadline", "deleted"):
        release.run(space, name, "sleep 1000")

    shows(
        release, space, "phase", dict.fromkeys(("deadline", "deleted", "paused"), "RUNNING") | {"no-image": "PENDING"}
    )
    until(lambda: "ImagePull" in cluster.kubectl("get", "pods", "-n", space), "a failed pull")
    for name in ("deadline", "no-image"):
        release.change(space, name, activeDeadlineSeconds=1)
    cluster.kubectl("delete", "job", "deleted", "-n", space)
    release.change(space, "paused", suspend=True)
    shows(release, space, "phase", {"paused": "PAUSED"})
    pods = f"kubectl -n {space} get pods -l job-name=paused -o name"
    until(lambda: not shell(cluster, pods), "the suspended Job's Pod to go")
    release.change(space, "paused", suspend=False)
    shows(release, space, "phase", {"paused": "RUNNING"})
    inside = f"kubectl -n {space} exec job/paused --"
    # A Job is active before its container has started. The end of that container can also break off the `kill`.
    pid = until(lambda: shell(cluster, f"{inside} pidof sleep 2>/dev/null || true").strip(), "the resumed container")
    shell(cluster, f"{inside} sh -c 'kill {pid}' || true")

    causes = {
        "backoff": "container work exited with 1",
        "restarts": "exited with 5: no lock",
        "message": "exited with 3: table orders is missing",
        "oom": "container work was OOMKilled",
        "no-image": "127.0.0.1:5000/missing:1",
        "bad-index": "container work exited with 7",
        "deadline": "Job was active longer than specified deadline",
    }
    wanted = dict.fromkeys(causes, "VIOLATED") | dict.fromkeys(("good", "indexed", "paused"), "SATISFIED")
    rows = shows(release, space, "outcome", wanted | {"deleted": "CANCELLED"})
    assert {name: rows[name]["message"] for name, cause in causes.items() if cause not in rows[name]["message"]} == {}
    assert "exited with" not in rows["deadline"]["message"]
    assert {row["display_name"] for row in release.get(f"jobs?tenant={space}&label=node={NODE}")["jobs"]} == rows.keys()
    assert [name for name, row in rows.items() if "CONFLICT" in json.dumps(row)] == []
    until(lambda: events_of(cluster, space, "ContractMissed").keys() == causes.keys(), "an Event for each miss")


@shows_working("setup", "api")
def test_the_manual_leads_to_a_failed_run_in_five_commands(release):
    assert len(manual_steps()) <= 5
    assert "api token add" in release.printed[0]
    claims = release.cluster.kubectl("get", "pvc", "-o", "name")
    assert all(f"scratch-finality-{name}-0" in claims for name in ("api", "validator", "kubernetes", "voter"))
    assert "--wait" in manual_steps()[0], "all Pods become ready before the first token exists"
    assert [request(f"{DASHBOARD}{path}")[0] for path in ("/", "/api/v1/jobs")] == [200, 401]

    def failed():
        """The CronJob deletes a failed Job as soon as the next one has failed."""
        names = {job["metadata"]["name"] for job in release.jobs("default")}
        rows = [row for name, row in jobs_of(release, "default").items() if name in names]
        return [row for row in rows if row["series"] == "default/broken" and row["outcome"] == "VIOLATED"]

    run = until(failed, lambda: f"a failed run: {jobs_of(release, 'default')}", timeout_s=180)[0]
    assert "container load exited with 3: table orders is missing" in run["message"]
    release.cluster.kubectl("delete", "cronjob", "broken")


def test_a_run_that_never_starts_is_missed_unless_its_cron_job_is_suspended(release):
    missed = until(lambda: events_of(release.cluster, "schedules", "RunMissed"), "the missed run", timeout_s=180)
    assert list(missed) == ["never-starts"]
    release.cluster.kubectl("delete", "cronjobs", "--all", "-n", "schedules")


@shows_working("executor")
def test_an_action_reruns_a_failed_job_with_only_the_charts_permissions(acting):
    """The contract is applied while no voter leads, as can happen just after an upgrade. A Job that began then would
    overtake the contract and never be rerun, so the resource must not be reported as applied."""
    cluster = acting.cluster
    space = "reruns"
    rule = {"on": "VIOLATED", "action": "again", "budget": 1, "backoff": "0s", "expires": "10m"}
    shell(cluster, "kubectl scale statefulset/finality-voter --replicas 0")
    until(lambda: not shell(cluster, "kubectl get pods -l app.kubernetes.io/component=voter -o name"), "no voters")
    cluster.kubectl("apply", "-f", "-", given=resource(space, "jobs", ONCE | {"compensations": [rule]}))
    until(lambda: '"reruns"' in json.dumps(acting.get("contracts")), "the contract in the control topic")
    waited = cluster.kubectl("wait", "-n", space, "statefuljob/jobs", "--for=condition=Ready", "--timeout=6s", code=1)
    assert "timed out" in waited
    shell(cluster, "kubectl scale statefulset/finality-voter --replicas 3")
    has_status(cluster, space, "jobs", "Applied")
    acting.run(space, "flaky", "hostname | grep -v ^flaky")  # Only the copy has another name.
    rows = shows(acting, space, "outcome", {"flaky": "SATISFIED"})
    assert len(acting.jobs(space, "?labelSelector=finality.dev/order")) == 1
    history = acting.get(f"jobs/{rows['flaky']['key']}/history")
    assert [row["entry"]["attempts"] for row in history if "outcome" in row["entry"]][-1] == 2


@pytest.mark.parametrize("count", [500])
def test_jobs_with_a_ttl_of_zero_outlast_a_killed_collector_and_a_restart_of_the_api_server(acting, count):
    """Half of the Jobs end while the collector runs, is killed and restarts, and the others while it stays away."""
    cluster = acting.cluster
    space = acting.namespace(f"ttl-{count}")
    names = [f"j{number}" for number in range(count)]
    collector = "-l app.kubernetes.io/component=kubernetes"
    timeout_s = 90 + 3 * count
    for number, name in enumerate(names):
        acting.run(space, name, f"exit {number % 2}", ttlSecondsAfterFinished=0, suspend=True)

    def wait_for(condition, what):
        until(lambda: condition(acting.jobs(space)), what, lambda: time.sleep(2), timeout_s)

    wait_for(lambda jobs: all(job["metadata"].get("finalizers") for job in jobs), "the finalizers")
    for name in names[: count // 2]:
        acting.change(space, name, suspend=False)
    wait_for(lambda jobs: len(jobs) < count, "the first Job to be reported and deleted")
    shell(cluster, f"kubectl delete pods {collector} --grace-period 0 --force")
    wait_for(lambda jobs: len(jobs) <= count // 2, "the first half")
    shell(cluster, "kubectl scale statefulset/finality-kubernetes --replicas 0")
    until(lambda: not shell(cluster, f"kubectl get pods {collector} -o name"), "the collector to stop")
    for name in names[count // 2 :]:
        acting.change(space, name, suspend=False)
    wait_for(lambda jobs: all("deletionTimestamp" in job["metadata"] for job in jobs), "the TTL to expire")
    cluster.kill_api()
    cluster.start_api()
    shell(cluster, "kubectl scale statefulset/finality-kubernetes --replicas 1")
    outcomes = {name: ("SATISFIED", "VIOLATED")[number % 2] for number, name in enumerate(names)}
    assert len(shows(acting, space, "outcome", outcomes, timeout_s)) == count
    wait_for(lambda jobs: not jobs, "the Jobs to be deleted")


@shows_working("test", "release")
def test_the_release_passes_its_test_and_uninstalling_leaves_nothing_stuck(acting):
    cluster = acting.cluster
    space = acting.namespace("left")
    assert "Succeeded" in shell(cluster, "helm test finality --logs")
    acting.run(space, "open", FOR_EVER)
    until(lambda: acting.jobs(space)[0]["metadata"].get("finalizers"), "the finalizer")
    shell(cluster, "helm uninstall finality --wait")
    assert "finalizers" not in acting.jobs(space)[0]["metadata"]
    assert "finality" not in shell(cluster, f"{CLUSTER_WIDE}; kubectl get roles,rolebindings -A -o name")
    only_left(
        cluster, "default", {"pod/finality-test", "configmap/finality-checkpoint", "lease.coordination.k8s.io/finality"}
    )
    cluster.kubectl("delete", "namespace", space, "--timeout=90s")


@shows_working("serve")
def test_one_pod_serves_a_small_cluster(node):
    install, _, add_token, _ = manual_steps()
    shell(node, f"{install} --set serve.enabled=true --set-string 'extraConfig=namespace=\"small\"'")
    assert shell(node, add_token.replace("statefulset/finality-kubernetes", "statefulset/finality-serve"))
    node.kubectl("apply", "-f", "-", given=resource(node.namespace("small"), "jobs", ONCE))
    has_status(node, "small", "jobs", "Applied")
