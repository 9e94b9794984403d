# The suite nemesis reads this after compose.yaml. It gives the standby site its own output topics and validator.
x-standby: &standby
  extends: {file: compose.yaml, service: standby}
  healthcheck: {disable: true}

services:
  setup:
    command: [setup, apply, --partitions, "2"]
  api: &unchecked
    healthcheck: {disable: true} # Each check starts Python, and nothing here acts on its result.
  validator: *unchecked
  ingest: *unchecked
  r1: *unchecked
  r2: *unchecked
  r3: *unchecked
  projector: *unchecked
  copier: *unchecked
  standby: *unchecked
  executor:
    <<: *unchecked
    volumes: ["${NEMESIS_ACTIONS}:/etc/finality/actions:ro"]
  projector-dr:
    <<: *standby
    command: [run, projector, --site, dr]
  validator-dr:
    <<: *standby
    command: [run, validator, --site, dr]
    tmpfs: [/var/tmp]
    networks: [dr, link]
