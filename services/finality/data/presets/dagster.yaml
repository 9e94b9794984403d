# Dagster runs and their steps, from the records of `python -m finality.client.dagster_relay`.
apiVersion: finality.dev/v1alpha1
kind: Source
metadata: {name: dagster}
spec:
  topics: []  # The relay sends the records over HTTP.
  where: {dagster_event: "*"}
  at: timestamp
  message: error
  labels:
    job: job
    partition: partition
    schedule: schedule
    sensor: sensor
    trigger:
      cel: >-
        has(record.schedule) && record.schedule != null ? 'scheduled'
        : has(record.sensor) && record.sensor != null ? 'event'
        : has(record.backfill) && record.backfill != null ? 'backfill' : ''
  startsOn: [RUN_START, STEP_START, STEP_RESTARTED]
  phase:
    from: dagster_event
    map:
      RUN_ENQUEUED: PENDING
      RUN_STARTING: PENDING
      RUN_START: RUNNING
      RUN_CANCELING: CANCELLING
      RUN_CANCELED: CANCELLED
      RUN_SUCCESS: SUCCEEDED
      RUN_FAILURE: FAILED
      STEP_START: RUNNING
      STEP_RESTARTED: RUNNING
      STEP_UP_FOR_RETRY: RETRYING
      STEP_SKIPPED: SKIPPED
      STEP_SUCCESS: SUCCEEDED
      STEP_FAILURE: FAILED
  reason:
    from: dagster_event
    map: {RUN_FAILURE: ERROR, STEP_FAILURE: ERROR}
  types:
    - where: {dagster_event: "RUN_*"}
      kind: run
      id: run_id
      name: job
      series: job
      scheduledAt: scheduled_at
      labels: {finality.continues: parent_run_id}  # The relay sends this only if the run repeats all unfinished steps.
      # A step whose process was killed never reports its ending.
      endsChildren: {dagster_event: [RUN_SUCCESS, RUN_FAILURE, RUN_CANCELED]}
    - where: {dagster_event: "STEP_*"}
      kind: step
      id: {join: [run_id, step]}
      name: {template: "{job}.{step}"}
      # The instances of a dynamic step, such as load[a] and load[b], share one series.
      series: {cel: "record.job + '.' + record.step.split('[')[0]"}
      attempt: attempt
      parent: run_id
      parentKind: run
