title: The active site is cut off, the standby takes over, and the site returns as the standby, without a command
automatic_failover: true
rate: 500
goals: {recovery_ms: 45000, stranded: 30000}
steps:
  - {wait: 8s, do: cut, what: first}
  - {do: await-failover}
  - {wait: 15s, do: heal}
  - {do: await-standby}
