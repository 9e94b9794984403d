# These values suit millions of jobs a month, on a Kafka cluster that Strimzi manages. Each of the three voters runs as
# four processes, and has its own credentials and signing key.
#
# The Secret `finality-voters` holds r0.toml, r0.pem, r1.toml and so on. The Secret `finality` holds the finality.toml
# of all other services. Each of these configurations contains:
#   [sites.primary.kafka]
#   "bootstrap.servers" = "kafka-kafka-bootstrap:9093"
#   "security.protocol" = "SSL"
#   "ssl.ca.location" = "/etc/kafka/ca.crt"
#   "ssl.certificate.location" = "/etc/kafka/user.crt"
#   "ssl.key.location" = "/etc/kafka/user.key"
existingSecret: finality
setup:
  partitions: 32
voters:
  replicas: 3
  slots: 4
  spread: DoNotSchedule
  existingSecret: finality-voters
  ownFiles: true
  size: 5Gi
  resources: {requests: {cpu: "1", memory: 2Gi}, limits: {memory: 4Gi}}
ingest:
  replicas: 4
  resources: {requests: {cpu: "1", memory: 512Mi}, limits: {memory: 2Gi}}
projector:
  slots: 2
  resources: {requests: {cpu: "1", memory: 512Mi}, limits: {memory: 2Gi}}
index:
  size: 20Gi  # This holds 15 million runs. For more, raise it, lower the setting index.retention_days, or set index.url.
strimzi:
  enabled: true
serviceMonitor:
  enabled: true
