# Alert rules for Prometheus. Each links to its runbook: docs/PROBLEMS.md#alerts-from-metrics.
# They expect the scrape job "finality". Change the thresholds to suit your jobs.
groups:
  - name: finality
    rules:
      - alert: FinalityServiceDown
        expr: up{job="finality"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is down or unreachable"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityHindered
        expr: finality_hindered == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.service }} at {{ $labels.site }} is blocked: {{ $labels.state }}"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalitySystemAlert
        expr: finality_monitor_alerts > 0
        labels: {severity: critical}
        annotations:
          summary: "Finality at {{ $labels.site }} reports a problem of its own: {{ $labels.alert }}"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityPartFailed
        expr: finality_failed_parts{alert!="STANDBY_MISSING"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "a part of {{ $labels.service }} at {{ $labels.site }} is failing: {{ $labels.alert }}"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalitySettingsDrift
        expr: count by (site, section) (count by (site, section, fingerprint) (finality_settings_info)) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the processes at {{ $labels.site }} have different settings for {{ $labels.section }}"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityReloadFailed
        expr: finality_settings_reload_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs on its last good settings"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityRestartNeeded
        expr: finality_settings_restart_needed > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} needs a restart to apply changed settings"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityPluginFailing
        expr: finality_plugin_up == 0 or increase(finality_plugin_calls_total{result=~"failed|hung"}[10m]) > 2
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "plugin {{ $labels.plugin }} is failing in {{ $labels.instance }}"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityComponentStuck
        expr: finality_watchdog_stuck == 1
        labels: {severity: critical}
        annotations:
          summary: "a step of {{ $labels.component }} in {{ $labels.instance }} does not return"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityComponentInterrupted
        expr: increase(finality_watchdog_interrupts_total[30m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "the watchdog interrupted {{ $labels.component }} in {{ $labels.instance }}"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityStalled
        expr: max by (site, partition) (finality_waiting_seconds) > 30
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "site {{ $labels.site }}, partition {{ $labels.partition }}: nothing has been certified for {{ $value | humanizeDuration }}"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityVotersMissing
        expr: min by (site, partition) (finality_voters_alive) < max by (site, partition) (finality_voters_needed)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "site {{ $labels.site }}, partition {{ $labels.partition }}: too few voters for a quorum ({{ $value }} running)"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityQuarantined
        expr: finality_quarantined == 1
        labels: {severity: critical}
        annotations:
          summary: "voter {{ $labels.replica }} at {{ $labels.site }}, partition {{ $labels.partition }}: quarantined because it disagreed with the majority"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityLearnerDiffers
        expr: sum by (site, replica) (finality_compared_entries_total{result!="EQUAL"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "learner {{ $labels.replica }} at {{ $labels.site }} disagrees with the majority (differing entries: {{ $value }})"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityClockWrong
        expr: finality_alerts{alert="CLOCK"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the clock of voter {{ $labels.replica }} at {{ $labels.site }} is wrong"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityRetentionNear
        expr: finality_alerts{alert="RETENTION"} > 0
        labels: {severity: critical}
        annotations:
          summary: "site {{ $labels.site }}: retention will soon delete records that a service has not read"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalitySiteUnavailable
        expr: finality_alerts{alert="SITE_UNAVAILABLE"} > 0
        labels: {severity: critical}
        annotations:
          summary: "site {{ $labels.site }} cannot read another site, which therefore cannot take over"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityStandbyMissing
        expr: max by (site) (finality_failed_parts{alert="STANDBY_MISSING"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "site {{ $labels.site }} has no working standby"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityCopyOld
        expr: max by (site, partition) (finality_copy_age_seconds) > 60
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "site {{ $labels.site }}, partition {{ $labels.partition }}: replication lag is {{ $value | humanizeDuration }}"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityFleetBlind
        expr: finality_fleet_blind == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "fleet {{ $labels.fleet }} at {{ $labels.site }} is not being scaled: the state of its jobs is unknown"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityTenantLimited
        expr: sum by (site, tenant) (increase(finality_tenant_limited_events_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "site {{ $labels.site }}: tenant {{ $labels.tenant }} sends more events than its rate limit allows"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityTenantJobLimit
        expr: max by (site, tenant) (increase(finality_tenant_jobs_rejected_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "site {{ $labels.site }}: tenant {{ $labels.tenant }} has reached its limit on open jobs, and new jobs become dead letters"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityEvidenceNotWritten
        expr: sum by (site) (increase(finality_evidence_errors_total[2m])) > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "site {{ $labels.site }}: the validator cannot write the evidence for terms across runs"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityRunsNotJudged
        expr: >- # increase() would miss slots that are counted before a restarted validator is first scraped
          count by (site) (finality_unjudged_slots_total > 0
          unless finality_unjudged_slots_total == finality_unjudged_slots_total offset 1h)
        labels: {severity: warning}
        annotations:
          summary: "site {{ $labels.site }}: the validator could not tell whether some expected runs took place"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityArchiveOld
        expr: min(finality_archive_age_seconds) > 21600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the archive has not been brought up to date for {{ $value | humanizeDuration }}"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityArchiveGap
        expr: time() - max(finality_archive_last_gap_timestamp_seconds) < 86400
        labels: {severity: critical}
        annotations:
          summary: "retention deleted records before they were archived"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityCollectorBehind
        expr: max by (collector) (finality_collector_behind) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "collector {{ $labels.collector }} is behind, so its failed and missed runs are not reported"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityCollectorDropsRecords
        expr: sum by (collector) (increase(finality_collector_dropped_records_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "collector {{ $labels.collector }} dropped records"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityDeadLetters
        expr: sum by (site) (increase(finality_dead_letters_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "site {{ $labels.site }}: records were rejected as dead letters (about {{ $value | humanize }} in 10 minutes)"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityTopicPaused
        expr: max by (site, topic) (finality_topic_paused) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "site {{ $labels.site }}: topic {{ $labels.topic }} is paused, because its schema registry cannot be used"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalitySchemaBreaksMapping
        expr: max by (site, source, topic) (finality_topic_schema_breaks) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "site {{ $labels.site }}: a schema in topic {{ $labels.topic }} breaks the mapping of source {{ $labels.source }}"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityTopicsUnread
        expr: max by (site, kafka) (finality_topic_cluster_failing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "site {{ $labels.site }}: ingest cannot read the existing topics of cluster {{ $labels.kafka }}"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityUnmappedStatus
        expr: sum by (tenant, source) (increase(finality_topic_records_total{result="unmapped"}[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "source {{ $labels.tenant }}/{{ $labels.source }} received values that its mapping does not cover"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityPlacerNotReady
        expr: min by (site) (finality_placer_ready) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "site {{ $labels.site }}: the placer cannot grant claims, so Pods are scheduled without it"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityZoneOvercommitted
        expr: max by (site, cluster, zone) (finality_placer_zone_used_cores - finality_placer_zone_capacity_cores) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "zone {{ $labels.zone }} of cluster {{ $labels.cluster }} uses {{ $value }} cores more than it can commit"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityTenantWaitsWithinQuota
        expr: >-
          max by (site, tenant) (finality_placer_tenant_waiting_cores > 0
          and finality_placer_tenant_used_cores < 0.5 * finality_placer_tenant_quota_cores)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "tenant {{ $labels.tenant }} is waiting for {{ $value }} cores, although it uses less than half of its quota"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityKubernetesWatchBroken
        expr: max by (site) (finality_kubernetes_broken_watches) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "site {{ $labels.site }}: the Kubernetes collector cannot watch the cluster"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityKubernetesResourceRejected
        expr: sum by (kind) (finality_kubernetes_resources{result!="Applied"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the contract or mapping of {{ $value }} {{ $labels.kind }} resources is not in force"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityRolloutRolledBack
        expr: max by (tenant, contract) (finality_rollout_rolled_back) > 0
        labels: {severity: warning}
        annotations:
          summary: "the rollout of contract {{ $labels.tenant }}/{{ $labels.contract }} was rolled back"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityRolloutStuck
        expr: max by (tenant, contract) (finality_rollout_stuck) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the validator cannot advance the rollout of {{ $labels.tenant }}/{{ $labels.contract }}"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityChangesNotSent
        expr: max by (receiver) (finality_unsent_changes) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "receiver {{ $labels.receiver }} has not accepted {{ $value }} entries of the audit trail"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityAgentCannotReport
        expr: max by (node) (finality_agent_api_failing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.node }}: the agent cannot report to the API"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityNodeShortOfMemory
        expr: max by (node) (finality_agent_short_of_memory) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.node }} has been short of memory for 10 minutes"
          runbook: docs/PROBLEMS.md#alerts-from-metrics

      - alert: FinalityJobWritesFailing
        expr: sum by (node) (increase(finality_agent_write_errors_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.node }}: writes of jobs are failing"
          runbook: docs/PROBLEMS.md#alerts-from-metrics
