title: The link between the sites is cut, and the active site continues without a takeover
automatic_failover: true
rate: 500
goals: {pause_ms: 8000}
steps:
  - {wait: 8s, do: cut}
  - {wait: 35s, do: heal}
  - {wait: 15s, do: await-standby}
