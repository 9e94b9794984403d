# Spring Batch job and step executions, from Debezium's change events of the job repository.
# PostgreSQL writes table and column names in lower case, and other databases keep them in upper case.
apiVersion: finality.dev/v1alpha1
kind: Source
metadata: {name: spring-batch}
spec:
  # Debezium names its topics PREFIX.SCHEMA.TABLE.
  topics: [batch.public.batch_job_execution, batch.public.batch_step_execution]
  unwrap: payload  # The envelope that Kafka Connect adds when schemas.enable is true.
  where: {op: [c, u, r]}
  at: {from: source.ts_ms, unit: ms}
  # An operator who closes an execution with SQL leaves VERSION as it was, so the time orders changes within a version.
  revisionEpoch: [after.version, after.VERSION]
  revision: source.ts_ms
  snapshot: {op: r}
  # These columns have no time zone, and Debezium reads them as UTC. Remove them if the application uses another zone.
  createdAt: [after.create_time, after.CREATE_TIME]
  startedAt: [after.start_time, after.START_TIME]
  endedAt: [after.end_time, after.END_TIME]
  word: [after.status, after.STATUS]
  phase:
    # A step that threw an exception can be stored as ABANDONED, and abandoning a failed job does not undo its failure.
    cel: >-
      has(record.after.status)
      ? (record.after.status == 'ABANDONED' && has(record.after.exit_code) && record.after.exit_code == 'FAILED'
      ? 'FAILED' : record.after.status == 'COMPLETED' && has(record.after.exit_code) && record.after.exit_code == 'NOOP'
      ? 'NOOP' : record.after.status)
      : (record.after.STATUS == 'ABANDONED' && has(record.after.EXIT_CODE) && record.after.EXIT_CODE == 'FAILED'
      ? 'FAILED' : record.after.STATUS == 'COMPLETED' && has(record.after.EXIT_CODE) && record.after.EXIT_CODE == 'NOOP'
      ? 'NOOP' : record.after.STATUS)
    map:
      STARTING: PENDING
      STARTED: RUNNING
      STOPPING: CANCELLING
      STOPPED: CANCELLED
      ABANDONED: CANCELLED
      COMPLETED: SUCCEEDED
      NOOP: SKIPPED  # A job that ran no step is stored as COMPLETED too.
      FAILED: FAILED
      UNKNOWN: INCONCLUSIVE
  message: [after.exit_message, after.EXIT_MESSAGE]
  labels:
    exit_code: [after.exit_code, after.EXIT_CODE]
  types:
    - where: {source.table: ["*job_execution", "*JOB_EXECUTION"]}
      kind: job
      id: [after.job_execution_id, after.JOB_EXECUTION_ID]
      labels:
        job_instance: [after.job_instance_id, after.JOB_INSTANCE_ID]
        # A restart is a new execution of the same job instance. Finality separates the runs that reuse an instance.
        finality.continues: {from: [after.job_instance_id, after.JOB_INSTANCE_ID], cel: "'instance-' + string(value)"}
    - where: {source.table: ["*step_execution", "*STEP_EXECUTION"]}
      kind: step
      id: [after.step_execution_id, after.STEP_EXECUTION_ID]
      parent: [after.job_execution_id, after.JOB_EXECUTION_ID]
      parentKind: job
      name: [after.step_name, after.STEP_NAME]
      series: [after.step_name, after.STEP_NAME]
      metrics:
        read_count: [after.read_count, after.READ_COUNT]
        write_count: [after.write_count, after.WRITE_COUNT]
        filter_count: [after.filter_count, after.FILTER_COUNT]
        read_skip_count: [after.read_skip_count, after.READ_SKIP_COUNT]
        write_skip_count: [after.write_skip_count, after.WRITE_SKIP_COUNT]
        process_skip_count: [after.process_skip_count, after.PROCESS_SKIP_COUNT]
        commit_count: [after.commit_count, after.COMMIT_COUNT]
        rollback_count: [after.rollback_count, after.ROLLBACK_COUNT]
