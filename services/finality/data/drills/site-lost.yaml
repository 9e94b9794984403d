title: The active site is killed, the standby takes over, and the site returns as the standby, without a command
automatic_failover: true
rate: 500
goals: {recovery_ms: 45000, stranded: 10000, missed: 5000}
steps:
  - {wait: 8s, do: kill, what: first}
  - {do: await-failover}
  - {wait: 8s, do: start, what: first}
  - {do: await-standby}
