title: The takeover's command is killed half way, and given again
rate: 500
goals: {recovery_ms: 60000, stranded: 0}
steps:
  - {wait: 8s, do: takeover, kill_tool_at: certified}
  - {wait: 5s, do: failback}
