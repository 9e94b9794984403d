# Millions of jobs a month: three voters of four processes each, with logins and keys of their own, on a Kafka of Strimzi.
#
# The Secret `finality` holds the finality.toml of all other services, the Secret `finality-voters` r0.toml, r0.pem, r1.toml
# and so on. All have:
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
  resources: {requests: {cpu: "1", memory: 2Gi}, limits: {memory: 4Gi}}
ingest:
  replicas: 4
  resources: {requests: {cpu: "1", memory: 512Mi}, limits: {memory: 2Gi}}
projector:
  slots: 2
  resources: {requests: {cpu: "1", memory: 512Mi}, limits: {memory: 2Gi}}
index:
  persistent: true
  size: 20Gi
strimzi:
  enabled: true
serviceMonitor:
  enabled: true
