# Over compose.yaml in the suite `profiles`: the name `scheduler` leads to the test's stand-ins for outside systems.
x-patient: &patient
  healthcheck: {interval: 10s, timeout: 60s, retries: 1000}
x-calling: &calling
  <<: *patient
  extra_hosts: ["scheduler:host-gateway"]

services:
  setup:
    command: [setup, apply, --partitions, "2"] # Timers need the clock, which patient.yaml turns off.
  api: *patient
  api-dr: *patient
  scaler: *patient
  placer: *patient
  archive: *patient
  indexer: *patient
  indexer-dr: *patient
  postgres: *patient
  validator: *calling
  validator-dr: *calling
  executor: *calling
  executor-dr: *calling
  collector: *calling
