# The nemesis tests read this after compose.yaml.
services:
  setup:
    command: [setup, apply, --partitions, "2"]
  executor: &executor
    volumes: ["${NEMESIS_ACTIONS}:/etc/finality/actions:ro"]
  executor-dr: *executor
