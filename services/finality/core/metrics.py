"""Defines the Prometheus metrics that services expose, with their types, help texts and labels.

A worker has a `metrics()` method, which another thread calls while the worker's loop is running. That method only
reads, and its values may be one step old. Names follow Prometheus conventions: base units, and `_total` for counters.
No label contains a job's name.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from typing import Literal, NamedTuple


class MetricSample(NamedTuple):
    """One metric sample. `labels` holds the label values in the order that the metric's `MetricDefinition` declares."""

    name: str
    value: float | Spread
    labels: tuple[str, ...] = ()


class MetricDefinition(NamedTuple):
    """The definition of a metric: its Prometheus type, help text and label names."""

    kind: Literal["gauge", "counter", "histogram"]
    text: str
    labels: tuple[str, ...] = ()


class Spread:
    """A histogram of durations. `bounds` are in seconds. `counts` has one more bucket, and is not cumulative."""

    __slots__ = ("bounds", "counts", "sum")

    def __init__(self, bounds: Sequence[float] = (0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 60)) -> None:
        self.bounds = tuple(bounds)
        self.counts = [0] * (len(self.bounds) + 1)
        self.sum = 0.0

    def add(self, seconds: float) -> None:
        """Count one duration."""
        self.counts[bisect_left(self.bounds, seconds)] += 1
        self.sum += seconds

    def add_since(self, timestamp: int, wall_ns: int) -> None:
        """Record the time since a record was appended. `timestamp` is in ms, and -1 (unknown) is ignored."""
        if timestamp > 0:
            self.add(max(wall_ns / 1e9 - timestamp / 1e3, 0.0))


def by_label(name: str, counts: Mapping[str, float]) -> list[MetricSample]:
    """Return one sample for each key. The mapping is copied atomically, because its owner may add a key at any time."""
    return [MetricSample(name, count, (key,)) for key, count in sorted(dict(counts).items())]


_PARTITION = ("partition",)
METRIC_DEFINITIONS: Mapping[str, MetricDefinition] = {
    # every service
    "finality_ready": MetricDefinition("gauge", "1 while the service is ready, 0 while it is starting or waiting"),
    "finality_last_step_timestamp_seconds": MetricDefinition(
        "gauge", "Time at which the service's loop last completed a step"
    ),
    "finality_hindered": MetricDefinition("gauge", "1 for each condition that is blocking the service", ("state",)),
    "finality_client_errors_total": MetricDefinition("counter", "Errors that the Kafka client reported", ("error",)),
    "finality_monitor_alerts": MetricDefinition(
        "gauge", "Open system alerts that self-monitoring has raised", ("alert",)
    ),
    "finality_heartbeat_last_success_timestamp_seconds": MetricDefinition(
        "gauge", "When the heartbeat URL last accepted a call"
    ),
    "finality_receiver_last_success_timestamp_seconds": MetricDefinition(
        "gauge", "When a receiver last accepted a job alert from this process", ("receiver",)
    ),
    "finality_failed_parts": MetricDefinition("gauge", "Components, tasks and items that are failing", ("alert",)),
    # finality serve
    "finality_site_role": MetricDefinition(
        "gauge", "1 for the current role of the site, 0 for the other roles", ("role",)
    ),
    # reconciler, standby
    "finality_input_position": MetricDefinition("gauge", "Input records accepted", _PARTITION),
    "finality_input_lag_records": MetricDefinition("gauge", "Input records not yet read", _PARTITION),
    "finality_log_lag_records": MetricDefinition("gauge", "Records of the certified log not yet read", _PARTITION),
    "finality_folded_entries": MetricDefinition("gauge", "Entries that this replica computed", _PARTITION),
    "finality_certified_entries": MetricDefinition(
        "gauge", "Entries certified by a quorum and written to the certified log", _PARTITION
    ),
    "finality_waiting_seconds": MetricDefinition(
        "gauge", "How long entries have been waiting without any being certified", _PARTITION
    ),
    "finality_fold_seconds": MetricDefinition("histogram", "Time from appending an input record to processing it"),
    "finality_quorum_seconds": MetricDefinition(
        "histogram", "Time from first proposing a block to reaching a quorum, measured at the leader"
    ),
    "finality_leads": MetricDefinition("gauge", "1 if this replica is the partition's leader", _PARTITION),
    "finality_quarantined": MetricDefinition(
        "gauge", "1 if this replica disagreed with the quorum and is quarantined", _PARTITION
    ),
    "finality_voters_alive": MetricDefinition(
        "gauge", "Voters that are sending heartbeats. It is absent while Redis is unreachable", _PARTITION
    ),
    "finality_voters_needed": MetricDefinition("gauge", "Voters required for a quorum", _PARTITION),
    "finality_accelerator": MetricDefinition(
        "gauge", "1 if the accelerator holds the partition's jobs", ("partition",)
    ),
    "finality_folded_events_total": MetricDefinition(
        "counter", "With the accelerator: the events that it folded, and those left to Python", ("partition", "by")
    ),
    "finality_jobs_open": MetricDefinition("gauge", "Jobs without an outcome", _PARTITION),
    "finality_jobs_remembered": MetricDefinition("gauge", "Jobs with an outcome that may still be amended", _PARTITION),
    "finality_alerts": MetricDefinition("gauge", "Open system alerts raised by this replica", ("alert",)),
    "finality_blocks_written_total": MetricDefinition(
        "counter", "Blocks and elections that this replica wrote", _PARTITION
    ),
    # ingest
    "finality_source_records_total": MetricDefinition("counter", "Records read from the sources"),
    "finality_source_events_total": MetricDefinition("counter", "Events produced from source records"),
    "finality_source_rejected_total": MetricDefinition("counter", "Records that became dead letters"),
    "finality_tenant_jobs_open": MetricDefinition(
        "gauge", "Open jobs of a tenant that has a limit", ("partition", "tenant")
    ),
    "finality_tenant_jobs_allowed": MetricDefinition(
        "gauge", "The partition's share of a tenant's limit on open jobs", ("partition", "tenant")
    ),
    "finality_tenant_jobs_rejected_total": MetricDefinition(
        "counter", "Events that became dead letters because of a limit on open jobs", ("partition", "tenant")
    ),
    "finality_tenant_limited_events_total": MetricDefinition(
        "counter", "Events over a tenant's rate limit, rejected with 429 or stored as dead letters", ("tenant",)
    ),
    "finality_source_unknown_words_total": MetricDefinition(
        "counter", "Source statuses that the adapter does not recognise"
    ),
    "finality_source_accelerated_records_total": MetricDefinition(
        "counter", "Source records that the accelerator mapped without Python"
    ),
    "finality_ingest_seconds": MetricDefinition(
        "histogram", "Time from appending a source record to appending its events"
    ),
    "finality_kubernetes_leader": MetricDefinition(
        "gauge", "1 in the replica that holds the Lease and watches the cluster"
    ),
    "finality_kubernetes_events_total": MetricDefinition("counter", "Events that the Kubernetes collector has sent"),
    "finality_kubernetes_vanished_jobs_total": MetricDefinition(
        "counter", "Jobs that were deleted before their result was seen"
    ),
    "finality_kubernetes_broken_watches": MetricDefinition("gauge", "Watches that are not connected to the API server"),
    "finality_kubernetes_resources": MetricDefinition(
        "gauge", "StatefulJobs, Sources and CronJobs, by result: Applied, Invalid or Conflict", ("kind", "result")
    ),
    "finality_kubernetes_status_writes_total": MetricDefinition("counter", "Statuses that the controller has written"),
    "finality_topic_records_total": MetricDefinition(
        "counter",
        "Records of existing topics, by result: mapped, unmapped, ignored or rejected",
        ("tenant", "source", "result"),
    ),
    "finality_topic_lag_records": MetricDefinition(
        "gauge", "Records of an existing topic not yet read", ("kafka", "topic", "partition")
    ),
    "finality_topic_paused": MetricDefinition(
        "gauge", "1 for a topic that waits for its schema registry", ("kafka", "topic")
    ),
    "finality_topic_schema_breaks": MetricDefinition(
        "gauge", "Values of a mapping that the schemas in a topic break", ("kafka", "source", "topic")
    ),
    "finality_topic_cluster_failing": MetricDefinition(
        "gauge", "1 while ingest cannot read the existing topics of a cluster", ("kafka",)
    ),
    "finality_source_lag_records": MetricDefinition(
        "gauge", "Records of a source topic not yet read", ("topic", "partition")
    ),
    "finality_unacknowledged_records": MetricDefinition("gauge", "Records sent to the input and not yet acknowledged"),
    # projector
    "finality_outcomes_total": MetricDefinition("counter", "Outcomes published to output topics", ("outcome",)),
    "finality_amendments_total": MetricDefinition("counter", "Amendments published to output topics"),
    "finality_dead_letters_total": MetricDefinition("counter", "Dead letters published"),
    "finality_dead_letter_codes_total": MetricDefinition("counter", "Dead letters published, by error code", ("code",)),
    "finality_publish_seconds": MetricDefinition(
        "histogram", "Time from appending a block to publishing its entries in an output topic"
    ),
    "finality_published_entries": MetricDefinition(
        "gauge", "Highest index published to an output topic", ("topic", "partition")
    ),
    "finality_group_synced_timestamp_seconds": MetricDefinition(
        "gauge", "When a consumer group's offsets were last level with another site's", ("group", "from_site")
    ),
    "finality_publish_lag_records": MetricDefinition(
        "gauge", "Log records that the projector has not read", _PARTITION
    ),
    # api
    "finality_index_rows_total": MetricDefinition("counter", "Jobs written to the job index"),
    "finality_index_lag_records": MetricDefinition(
        "gauge", "Log records not yet applied to the job index; -1 if unknown"
    ),
    "finality_indexer_partitions": MetricDefinition("gauge", "Partitions that this indexer writes to PostgreSQL"),
    "finality_indexer_rows_total": MetricDefinition("counter", "Jobs that this indexer has written to PostgreSQL"),
    "finality_indexer_lag_records": MetricDefinition(
        "gauge", "Log records that this indexer has yet to write; -1 if unknown"
    ),
    "finality_run_outputs_total": MetricDefinition(
        "counter", "Outputs of runs that the API stored, or dropped because too many were waiting", ("result",)
    ),
    "finality_run_outputs_removed_total": MetricDefinition(
        "counter", "Outputs of runs that the API deleted: expired, succeeded, or over the tenant's limit", ("reason",)
    ),
    "finality_run_output_errors_total": MetricDefinition("counter", "Failed attempts to store or delete run output"),
    "finality_streams": MetricDefinition("gauge", "Open streams of job changes"),
    "finality_met_ratio": MetricDefinition(
        "gauge",
        "Share of jobs that met their contract, among those that ended or were due in the last two minutes of log time",
        ("tenant", "source", "contract"),
    ),
    # validator
    "finality_job_alerts": MetricDefinition("gauge", "Open job alerts, without summaries", ("cause",)),
    "finality_alert_requests_total": MetricDefinition(
        "counter", "Responses from receivers of job alerts", ("receiver", "result")
    ),
    "finality_unsent_changes": MetricDefinition(
        "gauge", "Audit trail entries that a receiver has not accepted", ("receiver",)
    ),
    "finality_unsent_summaries": MetricDefinition(
        "gauge", "Recipients whose due summary a receiver has not accepted", ("receiver",)
    ),
    "finality_rollout_percent": MetricDefinition(
        "gauge", "The share of new runs in a running rollout", ("tenant", "contract")
    ),
    "finality_rollout_stuck": MetricDefinition(
        "gauge", "1 if a rollout cannot be judged or changed", ("tenant", "contract")
    ),
    "finality_rollout_rolled_back": MetricDefinition("gauge", "1 for an hour after a rollback", ("tenant", "contract")),
    "finality_waiting_orders": MetricDefinition("gauge", "Action requests that the executor has not finished"),
    "finality_orders_total": MetricDefinition("counter", "Action requests that finished", ("state",)),
    "finality_drifting_jobs": MetricDefinition(
        "gauge", "Open jobs with overdue requirements and no action in progress"
    ),
    "finality_unjudged_slots_total": MetricDefinition("counter", "Expected runs that were not judged because of a gap"),
    "finality_evidence_records_total": MetricDefinition("counter", "Evidence records sent for terms across runs"),
    "finality_evidence_errors_total": MetricDefinition("counter", "Evidence records that Kafka did not store"),
    "finality_evidence_pending_jobs": MetricDefinition(
        "gauge", "Jobs whose terms across runs are still to be evaluated"
    ),
    "finality_error_budget_remaining_ratio": MetricDefinition(
        "gauge", "Unused share of an objective's error budget", ("tenant", "contract")
    ),
    "finality_error_budget_burn_rate": MetricDefinition(
        "gauge", "Misses in a window as a multiple of the allowed rate", ("tenant", "contract", "window")
    ),
    "finality_at_risk_jobs": MetricDefinition(
        "gauge", "Open jobs that are likely to be late, under contracts with alerts.atRisk"
    ),
    "finality_failing_probes": MetricDefinition("gauge", "Contracts whose liveness probe fails"),
    "finality_task_last_success_timestamp_seconds": MetricDefinition(
        "gauge", "Time at which a task last succeeded, or 0 if it has not yet", ("task",)
    ),
    # scaler
    "finality_fleet_workers": MetricDefinition("gauge", "Desired number of workers in a fleet", ("fleet",)),
    "finality_fleet_met_ratio": MetricDefinition(
        "gauge", "Share of the fleet's jobs that met their contract; absent if too few jobs ended", ("fleet",)
    ),
    "finality_fleet_blind": MetricDefinition(
        "gauge", "1 if the state of the fleet's jobs is unknown, so its size is frozen", ("fleet",)
    ),
    # copier
    "finality_copied_records": MetricDefinition(
        "gauge", "Replicated records confirmed at the standby site", ("topic", "partition")
    ),
    "finality_copy_lag_records": MetricDefinition(
        "gauge",
        "Records not yet replicated to the standby site. It is absent while the active site is unreachable",
        ("topic", "partition"),
    ),
    "finality_copy_age_seconds": MetricDefinition(
        "gauge",
        "Replication lag in seconds: the span of data that a failover now would leave behind. It is unknown, and "
        "therefore +Inf, until the copier has caught up once since its start",
        _PARTITION,
    ),
    # collector
    "finality_collector_lag_seconds": MetricDefinition("gauge", "Age of a collector's position", ("collector",)),
    "finality_collector_behind": MetricDefinition(
        "gauge", "1 while a collector is more than max_lag behind; the validator reports it too", ("collector",)
    ),
    "finality_collector_records_total": MetricDefinition(
        "counter", "Records that a collector wrote to Kafka", ("collector",)
    ),
    "finality_collector_dropped_records_total": MetricDefinition(
        "counter", "Records that a collector could not write, because they were too large or invalid", ("collector",)
    ),
    "finality_collector_failed_polls_total": MetricDefinition(
        "counter", "Polls that ended with an error", ("collector",)
    ),
    # settings, plugins and the watchdog, for each process
    "finality_settings_info": MetricDefinition(
        "gauge", "1 for the fingerprint of each section of the settings in use", ("section", "fingerprint")
    ),
    "finality_settings_reloads_total": MetricDefinition(
        "counter", "Reloads: applied, rejected or rolled_back", ("result",)
    ),
    "finality_settings_reload_failed": MetricDefinition(
        "gauge", "1 while the process cannot use the settings in its files"
    ),
    "finality_settings_restart_needed": MetricDefinition("gauge", "Changed settings that apply only after a restart"),
    "finality_plugin_up": MetricDefinition("gauge", "0 if the last call of a plugin failed", ("plugin", "kind")),
    "finality_plugin_calls_total": MetricDefinition(
        "counter", "Calls of a plugin: ok, rejected, retry, failed, hung or skipped", ("plugin", "result")
    ),
    "finality_plugin_value": MetricDefinition("gauge", "A number that a plugin reports itself", ("plugin", "name")),
    "finality_watchdog_stuck": MetricDefinition("gauge", "1 while a step of a component is overdue", ("component",)),
    "finality_watchdog_interrupts_total": MetricDefinition(
        "counter", "Steps that the watchdog interrupted", ("component",)
    ),
    "finality_watchdog_waiting_seconds": MetricDefinition(
        "gauge", "How long the oldest due work of a stage has not moved", ("component",)
    ),
    "finality_watchdog_rebuilds_total": MetricDefinition(
        "counter", "Times that the watchdog rebuilt a stalled stage", ("component",)
    ),
    # placer
    "finality_placer_ready": MetricDefinition(
        "gauge", "0 while the placer of the active site cannot grant every claim"
    ),
    "finality_placer_claims": MetricDefinition("gauge", "Current claims"),
    "finality_placer_decisions_total": MetricDefinition(
        "counter", "Placement decisions; unbound counts Pods that were left to the scheduler to bind", ("result",)
    ),
    "finality_placer_decision_seconds": MetricDefinition(
        "histogram", "Time to filter and score the nodes for one request"
    ),
    "finality_placer_binding_seconds": MetricDefinition(
        "histogram", "Time from a decision to the binding or the stored claim"
    ),
    "finality_placer_fragmentation_ratio": MetricDefinition(
        "gauge", "Share of the free CPU where a typical request cannot fit"
    ),
    "finality_placer_rebalancings_total": MetricDefinition("counter", "Rebalancings that moved quota between tenants"),
    "finality_placer_tenant_quota_cores": MetricDefinition("gauge", "A tenant's quota", ("tenant", "sla")),
    "finality_placer_tenant_used_cores": MetricDefinition(
        "gauge", "CPU that is committed for a tenant", ("tenant", "sla")
    ),
    "finality_placer_tenant_waiting_cores": MetricDefinition(
        "gauge", "CPU for which a tenant is waiting", ("tenant", "sla")
    ),
    "finality_placer_zone_capacity_cores": MetricDefinition("gauge", "CPU that a zone can commit", ("cluster", "zone")),
    "finality_placer_zone_used_cores": MetricDefinition(
        "gauge", "CPU that is committed in a zone", ("cluster", "zone")
    ),
    # archive
    "finality_archive_age_seconds": MetricDefinition(
        "gauge", "Time since the archive last held everything that the active site had"
    ),
    "finality_archive_written_bytes_total": MetricDefinition("counter", "Bytes written to the archive"),
    "finality_archive_last_gap_timestamp_seconds": MetricDefinition(
        "gauge", "Time at which the newest gap in the archive was found; 0 if there is none"
    ),
    # node agent
    "finality_agent_jobs": MetricDefinition("gauge", "Jobs that the node agent watches", ("kind",)),
    "finality_agent_pressure_ratio": MetricDefinition(
        "gauge", "Share of time in which tasks waited for it", ("resource",)
    ),
    "finality_agent_short_of_memory": MetricDefinition("gauge", "1 while the node has less memory than its reserve"),
    "finality_agent_frozen_jobs": MetricDefinition("gauge", "Jobs that the guard has frozen"),
    "finality_agent_interventions_total": MetricDefinition(
        "counter", "Actions of the guard and the job watchdog", ("action",)
    ),
    "finality_agent_oom_kills_total": MetricDefinition(
        "counter", "Processes of jobs that were killed for lack of memory"
    ),
    "finality_agent_write_errors_total": MetricDefinition("counter", "Failed write calls of jobs"),
    "finality_agent_ebpf": MetricDefinition("gauge", "1 if the node agent counts failed writes with eBPF"),
    "finality_agent_api_failing": MetricDefinition("gauge", "1 while the node agent's requests to the API fail"),
    "finality_agent_unsent_reports": MetricDefinition("gauge", "Ended jobs whose summaries the API has not stored yet"),
    "finality_agent_dropped_reports_total": MetricDefinition("counter", "Summaries that the node agent had to drop"),
    "finality_kubernetes_cordoned_nodes": MetricDefinition("gauge", "Nodes that the guard has cordoned"),
    "finality_kubernetes_evictions_total": MetricDefinition(
        "counter", "Evictions that the guard asked for", ("result",)
    ),
    # learner
    "finality_compared_entries_total": MetricDefinition(
        "counter", "Entries compared with those of the quorum", ("result",)
    ),
}
