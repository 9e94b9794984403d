# Over compose.yaml in the upgrade test: both releases read the same configuration, as they do in a real upgrade.
x-released: &released
  volumes: ["./tests/support/engine/released.toml:/etc/finality/finality.toml:ro"]

services:
  setup: *released
  ingest: *released
  r1: *released
  r2: *released
  r3: *released
  projector: *released
  copier: *released
  standby: *released
  copier-primary: &later {profiles: [later]} # The test upgrades only the engine, and makes no takeover.
  validator: *later
  ingest-dr: *later
  projector-dr: *later
  validator-dr: *later
