# Airflow's DAG runs and task instances, from Debezium's change events of the tables dag_run and task_instance.
# Written for Airflow 2.10 or later on PostgreSQL.
apiVersion: finality.dev/v1alpha1
kind: Source
metadata: {name: airflow}
spec:
  # Debezium names its topics PREFIX.SCHEMA.TABLE.
  topics: [airflow.public.dag_run, airflow.public.task_instance]
  unwrap: payload  # The envelope that Kafka Connect adds when schemas.enable is true.
  # Deleted rows are skipped, because `airflow db clean` does not change how a run ended.
  where: {op: [c, u, r]}
  at: {from: source.ts_ms, unit: ms}
  revision: source.lsn
  snapshot: {op: r}
  endedAt: after.end_date
  types:
    - where: {source.table: dag_run}
      kind: dag-run
      id: {join: [after.dag_id, after.run_id]}
      name: after.dag_id
      series: after.dag_id
      attempt: {from: after.clear_number, add: 1}
      createdAt: [after.queued_at, after.start_date]
      startedAt: {cel: "record.after.state == 'queued' ? null : record.after.start_date"}
      scheduledAt: [after.run_after, after.data_interval_end]
      phase:
        from: after.state
        map: {queued: PENDING, running: RUNNING, success: SUCCEEDED, failed: FAILED}
      labels:
        dag: after.dag_id
        trigger:
          from: after.run_type
          map:
            scheduled: scheduled
            backfill: backfill
            asset_triggered: asset
            dataset_triggered: asset
            operator_triggered: upstream
            "*": manual
        # A DAG run that Finality started carries the ID of its request.
        finality_order: {cel: "record.after.run_id.startsWith('finality_') ? record.after.run_id : null"}
    - where: {source.table: task_instance}
      kind: task
      id:
        cel: >-
          record.after.dag_id + '/' + record.after.run_id + '/' + record.after.task_id + '/'
          + string(has(record.after.map_index) ? record.after.map_index : record.after.region_index)
      parent: {join: [after.dag_id, after.run_id]}
      parentKind: dag-run
      name: {template: "{after.dag_id}.{after.task_id}"}
      series: {template: "{after.dag_id}.{after.task_id}"}
      attempt: after.try_number
      revisionEpoch: after.try_number
      createdAt: [after.queued_dttm, after.start_date]
      # A task that waits for its next try still has the start date of the previous one.
      startedAt: {cel: "record.after.state in ['running', 'success', 'failed'] ? record.after.start_date : null"}
      phase:
        from: after.state
        default: PENDING  # A task that is not scheduled yet has no state.
        map:
          scheduled: PENDING
          queued: PENDING
          running: RUNNING
          deferred: PAUSED
          up_for_reschedule: PAUSED
          awaiting_input: PAUSED
          up_for_retry: RETRYING
          restarting: RETRYING
          success: SUCCEEDED
          failed: FAILED
          upstream_failed: SKIPPED
          skipped: SKIPPED
          removed: CANCELLED
      reason: {from: after.state, map: {upstream_failed: UPSTREAM_FAILED}}
      labels: {dag: after.dag_id, pool: after.pool, queue: after.queue, operator: after.operator}
      metrics: {duration_s: after.duration}
