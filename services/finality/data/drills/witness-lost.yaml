title: The witness is killed, and the active site continues without a takeover
automatic_failover: true
rate: 500
goals: {pause_ms: 8000}
steps:
  - {wait: 8s, do: kill, what: witness}
  - {wait: 35s, do: start, what: witness}
  - {wait: 15s, do: await-standby}
