"""Borders between rooms that the import rules of `pyproject.toml` cannot say, and words that must not be there."""

from __future__ import annotations

import ast
import re
from pathlib import Path

import pytest

from support.tree import PACKAGE, ROOT, files, imports, name_of, nodes_of, python_files, text_of, tree_of

# What the core may use. None of these waits, reads a clock, draws by chance, or looks outside of the process.
CORE_STANDARD = {
    "__future__",
    "abc",
    "array",
    "bisect",
    "collections",
    "collections.abc",
    "compression",
    "dataclasses",
    "difflib",
    "enum",
    "fnmatch",
    "fractions",
    "functools",
    "hashlib",
    "heapq",
    "itertools",
    "json",
    "operator",
    "re",
    "struct",
    "sys",
    "typing",
    "urllib.parse",
    "zlib",
}
CORE_LIBRARIES = {"msgspec", "orjson", "yaml", "cel_expr_python", "cryptography", "re2"}
CORE_BANNED_CALLS = {"open", "print", "input", "breakpoint", "exec", "eval", "__import__"}
CORE_SYS = {"intern"}  # the only name of `sys` that is no state of the process

# Who may use threads or processes, and why. Source paths are relative to the package.
THREADS = {
    "features/drills/consumer_check.py": "the consumer reads while the drill waits for a server",
    "features/group_sync/service.py": "its requests wait for other sites, and the projector must not",
    "consumer/site_watch.py": "a site that does not answer must not delay the reading at another",
    "consumer/group_commits.py": "a commit at a site that does not answer must not delay the reading",
    "consumer/outcome_consumer.py": "an event only: the threads that watch the sites announce news",
    "features/rollouts/controller.py": "replaying runs takes time, and the validator's loop must not wait",
    "api/rollouts/signed_bundles.py": "a lock: a bundle is signed once for all who ask",
    "api/rollouts/opa_routes.py": "a long poll waits without holding a thread",
    "kafka/client/connection.py": "the admin client answers with futures; nothing is started",
    "kafka/client/concurrent_calls.py": "at a distant site, the calls for one partition must not wait for another's",
    "kafka/client/admins_at_exit.py": "closing a stuck client must not delay the exit",
    "kafka/client/shared_token.py": "a slow signer must not delay the clients that have a valid token",
    "kafka/client/login_pace.py": "a lock: clients log in one at a time at a cluster that limits logins",
    "kafka/client/token_client.py": "the library's constructor sleeps for a second",
    "kafka/client/shared_clients.py": "freeing a stuck client may never return",
    "tests/systems/nemesis/skewed_clock.py": "the clock changes while the services run",
    "tests/systems/nemesis/services.py": "a process that exits is restarted during a fault",
    "tests/systems/nemesis/workload.py": "each run reports by itself, whatever happens to the others",
    "tests/systems/nemesis/outside.py": "receivers and consumers observe the site during a fault",
    "tests/unit/api/test_own_faults.py": "the producer is a coroutine",
    "tests/serve/stuck_clients.py": "a client gets stuck while the services run",
    "tests/support/servers/faulty_link.py": "a fault starts on the proxy's own thread",
    "kafka/client/idle_consumers.py": "a service that reads nothing more must still close them",
    "kafka/client/group_reader.py": "a lock only: the metrics thread must not call the client during a poll",
    "kafka/client/offset_lookup.py": "a consumer's lookup blocks, and one dead leader must not delay the others",
    "kafka/client/round_trip.py": "the admin client answers with futures",
    "kafka/client/shared_requests.py": "the loops of a process share one request",
    "cli/serve.py": "the components are imported while the local broker starts",
    "tests/systems/one_machine/test_power_cut.py": "reports keep arriving until the power is cut",
    "tests/unit/api/test_pings_in_an_outage.py": "several pings wait for a read that blocks",
    "lab/stack/restarts.py": "a dead server is restarted while the components wait for it",
    "tests/stack/kafka/test_offset_lookup.py": "lookups continue while the test stops brokers",
    "tests/support/crashes/watch.py": "a lock: tests start services from several threads",
    "settings/local_server.py": "a lock only: the reloader and the API both write the record",
    "kafka/lease.py": "a lock: any thread may ask who holds the lease",
    "features/alerts/try_destination.py": "a lock only: two requests must not both pass the rate limit",
    "features/summaries/sender.py": "a summary takes seconds to compute, and alerts must not wait for it",
    "features/summaries/throttle.py": "it only raises the error of a cancelled future",
    "tests/support/web/slack_api.py": "the stand-in responds while the test steps the sender",
    "features/drills/notification_check.py": "the receiver responds while the drill waits for a server",
    "components/failover_readiness.py": "its work waits for other sites, and alerts must not",
    "kafka/client/shared_fetch.py": "locks: the readers of several components poll one consumer",
    "kafka/client/topic_ids.py": "the admin client answers with futures",
    "kafka/retention/reader_warnings.py": "its questions block, and the reconciler's loop must not",
    "kafka/client/transaction.py": "commits of the transaction sink block, with the GIL released",
    "kafka/load_state.py": "two large saved states are restored at a time",
    "kafka/demand.py": "events only: a loop paces and ends the threads of its watches",
    "tests/sites/test_closed_components.py": "it lists the threads that a closed component has left",
    "kafka/source_lag.py": "asking for the names of all topics blocks, and a leader must not wait",
    "kafka/client/watch.py": "the admin client answers with futures; nothing is started",
    "runtime/service_log.py": "a lock only: Kafka's client speaks from threads of its own",
    "runtime/collector_lag.py": "reading the collectors' positions blocks, and a leader must not wait",
    "runtime/snapshot_keeper.py": "copying a whole state must not hold up the reconciler",
    "runtime/state_folder.py": "a full disk is checked for space while a quiet reconciler writes nothing",
    "runtime/serve_grpc.py": "the server answers while the loop waits for Kafka",
    "runtime/telemetry/http_endpoints.py": "answers about a loop must come while that loop hangs",
    "features/self_monitoring/monitor.py": "it must report an outage while its component waits for Kafka",
    "runtime/telemetry/health.py": "a thread-local only: each component's thread reports to its own pulse",
    "runtime/task_thread.py": "the delivery of alerts must not wait for the validator's other tasks",
    "features/alerts/service.py": "a lock: one thread delivers while another reports problems",
    "tests/unit/components/test_delivery_thread.py": "a task blocks the validator's loop while alerts are delivered",
    "features/alerts/rate_limited_sender.py": "nothing waits for a slow receiver; two components share its sender",
    "api/http/tenant_concurrency_limit.py": "a lock: requests in several threads take and return slots",
    "api/operations/actions.py": "a lock: of two decisions about one request, the second is rejected",
    "api/operations/series.py": "a lock: two changes to one series must not overwrite each other",
    "features/run_output/writer.py": "a report must not wait for the store of outputs",
    "api/operations/run_output.py": "a semaphore: a store that hangs must not occupy every thread",
    "tests/unit/features/run_output/test_output_routes.py": "requests wait for a store that hangs",
    "tests/bench/bench_floors.py": "a new thread has a heap that is not fragmented",
    "tests/bench/bench_pings.py": "the application is a coroutine",
    "api/analysis/pool.py": "requests wait for a free worker process",
    "api/analysis/worker.py": "the connection to a worker process",
    "api/analysis/worker_main.py": "the connection to the API",
    "tests/unit/api/test_worker_pool.py": "two tenants call at once",
    "tests/unit/redis/test_private_authority.py": "the server takes part in the handshake while the client blocks",
    "tests/bench/bench_tenants.py": "one tenant sends requests while another's jobs fail",
    "runtime/cached_results.py": "a question to all sites takes seconds; requests get the last answer",
    "tests/unit/api/test_tenant_shares.py": "one tenant holds a slot while another asks for one",
    "api/http/change_stream.py": "the server's own loop: streams wait for news there",
    "api/http/serve.py": "the server answers while the loop waits for Kafka",
    "index/read_index.py": "a queue of free connections",
    "api/backend/server_backend.py": "the pool for questions to sites",
    "api/backend/kafka_reachability.py": "a probe of the brokers must not hold up the loop",
    "api/backend/contracts.py": "a lock: requests and the background share one ledger",
    "api/backend/status.py": "the type of the backend's pool",
    "api/verify_subprocess.py": "a refold, in a process of its own",
    "api/access/token_refresher.py": "tokens are kept up to date while requests are answered",
    "api/access/token_routes.py": "a lock: one token is checked and stored at a time",
    "api/routes/receivers.py": "a lock: tests of receivers are limited",
    "api/intake/kafka_producer.py": "the server's own loop: a delivery waits there until Kafka has it",
    "api/intake/ping_pairing.py": "requests that wait together share one read of the notes",
    "host/active_site.py": "a lock: all components ask the one check",
    "host/backing_watch.py": "a party that does not answer must not delay the others",
    "api/intake/destination.py": "the type of the pool that probes the sites",
    "components/api.py": "a probe of a site must not delay a report",
    "host/host.py": "components start and end on their own threads",
    "host/shared_notes_consumer.py": "a lock: all components share one consumer",
    "host/runner.py": "each component has a thread, so that one that waits stalls no other",
    "host/watchdog.py": "it must run while a component is stuck",
    "components/reloading/run_process.py": "a reload waits for components, and reports go on meanwhile",
    "components/reloading/process_status_reports.py": "a lock: the last report comes from the main thread",
    "plugins/process_pool.py": "a lock: several threads call one plugin",
    "tests/systems/settings/loaded_site.py": "jobs keep arriving while the test changes files",
    "host/shared_resources.py": "locks: the first component that needs a resource creates it",
    "index/job_index.py": "one component runs the step while the others wait for its result",
    "features/archive/service.py": "one write can take hours, and the health checks must not wait for it",
    "features/collectors/worker.py": "a poll can wait an hour for a rate limit",
    "features/actions/executor_loop.py": "orders take as long as their targets",
    "features/scaling/keda_server.py": "the server's own loop: streams look there for news",
    "features/scaling/service.py": "a question to the site takes seconds",
    "features/alerts/rules/liveness_probes.py": "a probe may take seconds",
    "components/validator_tasks.py": "the type of the validator's pool",
    "runtime/failure_alerts.py": "a lock: every component reports its failures here",
    "components/validator_loop.py": "the pool for probes, and for questions to sites",
    "api/stream/server.py": "the server's own loop: streams wait for news there",
    "client/script_job.py": "the caller's event loop must not wait for a report",
    "tests/unit/features/scripts/test_exec.py": "reported coroutines need an event loop",
    "tests/unit/features/scripts/test_stalled_pings.py": "an event stalls the loop of the server",
    "client/prefect_relay.py": "Prefect's event client is asynchronous",
    "client/airflow.py": "the loop of Airflow's triggerer, which must not wait for an answer",
    "features/placer/shared_state.py": "the lock that makes the placer a single writer",
    "features/placer/claims_journal.py": "requests wait until a thread has read their claims back",
    "features/placer/cluster_watch.py": "the count of Pods must stay current while the loop waits for Kafka",
    "features/placer/server.py": "schedulers must not wait for the loop",
    "api/placement/policy_routes.py": "a lock: one policy is checked and stored at a time",
    "tests/systems/placer/test_concurrent_claims.py": "32 clients claim at once",
    "tests/systems/guest/inside/stand_in_api.py": "the API answers while a check waits for a job",
    "features/kubernetes/streams.py": "each watch blocks on its own connection",
    "features/kubernetes/leader_term.py": "the queue in which the watches meet",
    "features/kubernetes/lease.py": "the Lease must be renewed while the leader waits for Kafka",
    "features/kubernetes/webhook.py": "the API server must not wait for the leader's work",
    "features/topics/service.py": "a cluster that does not respond must not delay the others",
    "features/topics/registry/schema_checks.py": "checking a schema must not delay ingest",
    "tests/unit/features/topics/interfaces/test_schema_watch.py": "an event holds back the answer of the registry",
    "features/topics/lag.py": "a leader must not wait for the notes topic",
    "features/scripts/delivery.py": "a site that never responds must not keep a report from the other one",
    "features/scripts/reported_run.py": "an event ends the retries of the start",
    "kafka/intake_heartbeat.py": "reading the heartbeats blocks, and a leader must not wait",
    "features/scripts/background.py": "a script must not wait for Finality, or for a slow reader",
    "verify/parallel_checks.py": "a refold on each core, in processes of their own",
    "tests/unit/verify/test_parallel_checks.py": "checks that no worker process is left",
    "tests/systems/kubelet/service_network.py": "answers DNS queries and relays connections while the test waits",
    "lab/proxy.py": "bytes pass while its owner does other things",
    "lab/simulation/scheduler.py": "each simulated process is a thread, of which one runs at a time",
    "lab/simulation/seeds.py": "a seed on each core, in processes of their own",
    "tests/monitoring/test_traces.py": "takes what the services send",
    "tests/operations/stories.py": "each story needs a process of its own",
    "tests/operations/team_site.py": "the loop in which the API answers",
    "tests/unit/api/test_api_stream.py": "the loop in which streams run",
    "tests/unit/api/test_sole_writer.py": "the loop in which pings are paired",
    "tests/unit/client/test_prefect_relay.py": "an error of the relay's loop",
    "tests/unit/kafka/test_shared_rounds.py": "answers as futures",
    "tests/unit/runtime/test_service_log.py": "many threads say the same",
    "tests/unit/features/alerts/rules/test_probes.py": "the server that is probed",
    "tests/systems/managed/token_provider.py": "tokens are issued while the test waits",
    "tests/systems/temporal/temporal_worker.py": "Temporal's SDK is asynchronous",
    "tests/bench/bench_api.py": "many ask at once",
    "tests/bench/bench_verdicts.py": "two builds are measured at once",
    "tests/bench/bench_whole.py": "eight clients post events at once",
    "tests/bench/traffic.py": "eight clients send at once",
    "tests/bench/bench_traffic.py": "two builds get their traffic at once",
    "tests/bench/bench_wide_site.py": "two sizes are measured at once",
    "tests/bench/bench_daily_use.py": "two sites are measured at once",
    "tests/bench/bench_local.py": "two sites get their pings at once",
    "tests/bench/bench_causes.py": "each analysis has its own process, to measure its peak memory",
    "tests/unit/tidy/test_tidy_borders.py": "names them",
}
TESTS_MAY_THREAD = (
    "tests/bench/bench_release.py",
    "tests/bench/bench_delays.py",  # Failures are reported while a load runs.
    "tests/bench/bench_index.py",  # Two builds work at once, so that a busy machine slows both alike.
    "tests/containers/",
    "tests/dashboard/test_failover_in_browser.py",  # The browser watches while the test kills a site.
    "tests/promises/",
    "tests/serve/",
    "tests/systems/game_day/",
    "tests/stack/",
    "tests/unit/host/",
    "tests/faults/",
    "tests/support/",
    "tests/unit/kafka/",
    "tests/unit/index/test_index_batches.py",  # A pulse stays bound to its thread.
    "tests/unit/runtime/test_answer_age.py",  # A renewal must overlap with a change.
    "tests/unit/support/",
)
HOSTS = re.compile(
    r"(?i)\b(pypi\.org|pythonhosted\.org|repo1?\.maven|maven\.org|maven\.apache|npmjs|crates\.io|rubygems|docker\.io"
    r"|ghcr\.io|quay\.io|gcr\.io|proxy\.golang|index-url|find-links|trusted-host)"
)
MACHINE_PATH = re.compile(r"(?<![\w.$}<-])/(work|root|home|Users|tmp)(/|\b)")
PROCESS_WORDS = re.compile(r"(?i)\bissues? #?\d+\b|\bissue tracker\b|\bthis (session|issue)\b|\bclosing note\b|\bLLM\b")
FOREIGN = ("tests/data/", "deploy/locks/", "LICENSE")  # other people's words, or made by a tool


def ours() -> list[Path]:
    """Text files that we wrote."""
    return [path for path in files() if not name_of(path).startswith(FOREIGN) and text_of(path) is not None]


def core_files() -> list[Path]:
    """What decides or computes again: the core, and the second implementation."""
    rooms = (PACKAGE / "core", PACKAGE / "verify" / "refold")
    return [path for path in python_files() if any(map(path.is_relative_to, rooms))]


def test_core_imports_only_allowed_modules() -> None:
    """No I/O, clock, chance, threads, environment or logging can enter the core unseen."""
    wrong = [
        f"{name_of(path)}: {module}"
        for path in core_files()
        for node in nodes_of(path)
        for module in _modules(node)
        if module.split(".")[0] not in CORE_LIBRARIES | {"finality"} and module not in CORE_STANDARD
    ]
    assert wrong == []


def test_the_core_opens_and_prints_nothing() -> None:
    """Built-in functions need no import; neither do names of `sys`."""
    wrong = []
    for path in core_files():
        for node in nodes_of(path):
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id in CORE_BANNED_CALLS:
                wrong.append(f"{name_of(path)}:{node.lineno} calls {node.func.id}")
            if isinstance(node, ast.Import) and "sys" in [alias.name for alias in node.names]:
                wrong.append(f"{name_of(path)}:{node.lineno} imports all of sys")
            if isinstance(node, ast.ImportFrom) and node.module == "sys":
                names = {alias.name for alias in node.names} - CORE_SYS
                wrong += [f"{name_of(path)}:{node.lineno} imports sys.{name}" for name in names]
    assert wrong == []


def test_the_core_runs_nothing_async() -> None:
    """The core decides and never waits."""
    waits = (ast.AsyncFunctionDef, ast.Await, ast.AsyncFor, ast.AsyncWith)
    assert [name_of(path) for path in core_files() if any(isinstance(x, waits) for x in nodes_of(path))] == []


def test_the_refold_shares_no_module_with_the_fold() -> None:
    """A proof by the same code proves nothing: of ours, the refold uses itself and the borders to two libraries."""
    allowed = ("finality.verify.refold", "finality.core.cel", "finality.core.vote_signatures")
    wrong = [
        f"{name_of(path)}: {module}"
        for path in core_files()
        if path.is_relative_to(PACKAGE / "verify" / "refold")
        for module in imports(tree_of(path))
        if module.startswith("finality") and not module.startswith(allowed)
    ]
    assert wrong == []


@pytest.mark.parametrize("name", ["cel", "vote_signatures"])
def test_library_wrappers_import_no_other_finality_module(name: str) -> None:
    """Fold and refold both stand on them, so nothing of either may hide behind them."""
    modules = set(imports(tree_of(PACKAGE / "core" / f"{name}.py")))
    assert set() == {module for module in modules if module.startswith("finality")}


def test_threads_are_used_only_in_allowed_modules() -> None:
    """Loops are single-threaded; each exception has its reason in `THREADS`."""
    users = {
        name_of(path).removeprefix("services/finality/")
        for path in python_files()
        for module in imports(tree_of(path))
        if module.split(".")[0] in {"threading", "_thread", "multiprocessing", "asyncio", "queue"}
        or module.startswith("concurrent.futures")
    }
    assert set() == {name for name in users if name not in THREADS and not name.startswith(TESTS_MAY_THREAD)}


def test_thread_allow_list_has_no_missing_files() -> None:
    """An exception that nobody needs is an open door."""
    assert [name for name in THREADS if not (PACKAGE / name).is_file() and not (ROOT / name).is_file()] == []


def test_no_producer_is_closed_in_kafka() -> None:
    """`close()` and `with` send an abort at once, which may hit a later transaction (T4)."""
    wrong = []
    for path in (path for path in python_files() if path.is_relative_to(PACKAGE)):
        for node in nodes_of(path):
            if isinstance(node, ast.With):
                heads = [ast.unparse(item.context_expr) for item in node.items]
                wrong += [f"{name_of(path)}:{node.lineno} with {head}" for head in heads if re.search("Producer", head)]
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
                owner = ast.unparse(node.func.value).lower()
                if node.func.attr in {"close", "abort_transaction"} and "producer" in owner:
                    wrong.append(f"{name_of(path)}:{node.lineno} {owner}.{node.func.attr}()")
    assert wrong == []


@pytest.mark.parametrize(
    ("pattern", "text"),
    [
        (HOSTS, "--index-" + "url https://x"),
        (HOSTS, "https://py" + "pi.org/simple"),
        (MACHINE_PATH, "see /wor" + "k/x"),
        (MACHINE_PATH, "'/roo" + "t'"),
        (PROCESS_WORDS, "see issu" + "e 12"),
    ],
)
def test_forbidden_text_patterns_match_their_examples(pattern: re.Pattern[str], text: str) -> None:
    """A search that cannot find anything proves nothing."""
    assert pattern.search(text)


@pytest.mark.parametrize("pattern", [HOSTS, MACHINE_PATH, PROCESS_WORDS], ids=["hosts", "paths", "process"])
def test_no_file_mentions_registry_hosts_local_paths_or_process_notes(pattern: re.Pattern[str]) -> None:
    """The project works from any registry and any folder, and speaks only of itself."""
    found = [
        f"{name_of(path)}:{number} {line.strip()[:80]}"
        for path in ours()
        if path != Path(__file__)
        for number, line in enumerate((text_of(path) or "").splitlines(), 1)
        if pattern.search(line)
    ]
    assert found == []


def test_locks_carry_no_host() -> None:
    """A lock pins versions and hashes; where packages come from is the machine's business."""
    locks = [path for path in files() if name_of(path).startswith("deploy/locks/")]
    assert locks
    assert [
        name_of(path) for path in locks if HOSTS.search(text_of(path) or "") or "://" in (text_of(path) or "")
    ] == []


def _modules(node: ast.AST) -> list[str]:
    if isinstance(node, ast.Import):
        return [alias.name for alias in node.names]
    if isinstance(node, ast.ImportFrom) and node.module:
        return [node.module]
    return []
