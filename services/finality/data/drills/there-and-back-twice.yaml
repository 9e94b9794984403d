title: Planned switches there and back, twice
rate: 1000
goals: {recovery_ms: 30000, stranded: 0}
steps:
  - {wait: 8s, do: takeover}
  - {wait: 8s, do: takeover}
  - {wait: 8s, do: takeover}
  - {wait: 8s, do: takeover}
