# Over compose.yaml in tests: a slow machine is not taken for a sick service, and recorded events tell the time.
x-patient: &patient
  healthcheck: {interval: 5s, timeout: 60s, retries: 1000}

services:
  kafka-primary: &broker
    <<: *patient
    environment:
      KAFKA_BROKER_SESSION_TIMEOUT_MS: 120000
      KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: "9223372036854775806" # The data is disposable.
      KAFKA_HEAP_OPTS: -Xms256m -Xmx512m -XX:TieredStopAtLevel=1 # A short run never repays the optimizing compiler.
  kafka-dr: *broker
  valkey-primary: *patient
  valkey-dr: *patient
  ingest: *patient
  r1: *patient
  r2: *patient
  r3: *patient
  projector: *patient
  copier: *patient
  standby: *patient
  copier-primary: *patient
  validator: *patient
  ingest-dr: *patient
  projector-dr: *patient
  validator-dr: *patient
  setup:
    command: [setup, apply, --partitions, "4", --log-time, events, --memory-days, "3650"]
