# One release of this chart runs one site. For a second site, install another release in its own cluster, with `site:
# dr` and `standby: true`. The files values-small.yaml and values-large.yaml are examples.
site: primary
# Set this to true for the site that starts as the standby. It does not create the topics, and its voters log in as the
# Kafka user `standby`. Leave the value as it is after a takeover.
standby: false
# A standby replicates from this site if `failover.enabled` is false. Otherwise it replicates from the active site.
copyFrom: primary

# With this, the release has ingest, a copier and a validator at either site. All services follow the role of their
# site, so a takeover needs no upgrade of the release. See docs/operate/HELM.md.
failover:
  # `auto` means true with `standby`, with `ingest.alsoFrom`, or if the configuration lists several sites. The chart
  # cannot read an `existingSecret`, so set it to true in that case.
  enabled: auto

image:
  repository: finality
  tag: latest
  pullPolicy: IfNotPresent
  pullSecrets: []

# For the simplest setup, set these two addresses, and the chart writes the configuration. This also enables every value
# that is `auto`: the dashboard, the detection of missed runs, and watching the cluster, which needs cluster-wide
# permissions. See docs/operate/HELM.md.
kafka:
  # For example, kafka:9092.
  servers: ""
redis:
  # For example, redis://redis:6379/0.
  url: ""
# The chart adds these TOML settings, such as alert receivers, to the configuration.
extraConfig: ""

# Instead of the two addresses, you can provide the whole configuration (docs/reference/CONFIGURATION.md). List one
# voter for each of `voters.replicas`, named r0, r1 and so on. If it contains credentials, use `existingSecret`.
config: |
  [sites.primary]
  kafka = {"bootstrap.servers" = "kafka:9092"}
  redis = {url = "redis://redis:6379/0"}
  voters = ["r0", "r1", "r2"]
# This Secret replaces `config`. It holds the key finality.toml and any files that the configuration refers to.
existingSecret: ""
# If false, a changed configuration does not restart the Pods, and they reload it instead.
restartOnChange: true
# If true, an upgraded site keeps its fold version, so that you can roll back. See docs/operate/UPGRADE.md.
postponeFoldSwitch: false
# If true, the Pods set no user ID, group ID or fsGroup, so that the platform can assign them. OpenShift needs this.
runAsPlatformUser: false

# The service account of all Pods that connect to Kafka, for example for an IAM role. Each workload below also accepts
# its own `serviceAccount`, which takes precedence. Set only one of the two values. See docs/operate/HELM.md.
serviceAccount:
  # The Pods use this existing account.
  name: ""
  # The chart creates an account RELEASE-WORKLOAD for each workload, with these annotations.
  annotations: {}

# A Job creates the topics at each installation and upgrade. It keeps the records of existing topics.
setup:
  enabled: true
  # You cannot change this number after the first installation.
  partitions: 8
  # The finished runs that a partition remembers at most, which is just as final. 0 keeps the default of ten million.
  maxFinished: 0

# This check stops an upgrade if the new image computes different results from the running voters. See
# docs/contracts/ROLLOUTS.md.
checkBuild:
  enabled: false
  # The check compares this many entries in each partition.
  entries: 100000
  resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 2Gi}}

# The small setup: one pod runs `finality serve` instead of the workloads below. The site must have one voter. The pod
# changes role after a failover, so `standby` and `failover` are not needed. The dashboard is at the Service RELEASE-api.
# `validator.enabled` and `scaler.enabled` add their gRPC Services, and `executor.enabled` mounts the action files.
serve:
  enabled: false
  resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 1Gi}}

# The job index of serve, api, validator, scaler, placer and kubernetes. These workloads are StatefulSets with one volume
# for each Pod.
index:
  # If false, each new Pod rebuilds the index from Kafka, which can take hours, and lacks the runs that Kafka has deleted.
  persistent: true
  # A run takes about 1 kB. Without `persistent`, each Pod requests this much ephemeral storage.
  size: 2Gi
  # If this is empty, the volumes use the cluster's default StorageClass.
  storageClass: ""
  # With a URL such as postgresql://finality@postgres:5432/finality, all Pods share one index in PostgreSQL and need no
  # volume. See docs/operate/POSTGRES.md.
  url: ""
  # This Secret holds the database's password, under the key `passwordKey`.
  passwordSecret: ""
  passwordKey: password

# With index.url, the indexers write the index. They divide the partitions between them.
indexer:
  replicas: 1
  resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 1Gi}}

# Each service below accepts its own `existingSecret`, so that it can have separate credentials. Slots are processes
# that divide the partitions between them, and with them the load and the memory.

# The voters are the reconcilers of an active site, or the standby replicas of a standby site.
voters:
  replicas: 3
  # Each voter runs as this many processes.
  slots: 1
  resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 2Gi}}
  # Set DoNotSchedule to require the voters to run on separate nodes.
  spread: ScheduleAnyway
  # If true, each voter sees only its own files from voters.existingSecret. For example, r0 gets r0.toml as
  # finality.toml and r0.pem as signing.pem.
  ownFiles: false
  # Each voter keeps its state files on a volume. If false, each new Pod rebuilds them from Kafka.
  persistent: true
  # A remembered run takes about 0.2 kB. Without `persistent`, each Pod requests this much ephemeral storage.
  size: 2Gi
  # If this is empty, the volumes use index.storageClass.
  storageClass: ""
ingest:
  # Set `external` to let an autoscaler choose the number. This also works for api, executor and indexer.
  replicas: 2
  # This adds a Deployment that reads the source topics of this formerly active site. With `failover.enabled`, ingest
  # does that by itself.
  alsoFrom: ""
  resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 1Gi}}
projector:
  slots: 1
  resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 1Gi}}
copier:
  slots: 1
  resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 1Gi}}

# The dashboard and the HTTP API are at the Service RELEASE-api. You need a token to sign in. See docs/reference/API.md.
api:
  enabled: auto
  replicas: 1
  resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 1Gi}}

# The validator sends job alerts (docs/monitor/ALERTS.md). It also serves the gRPC job stream at the Service
# RELEASE-validator, which requires an API token.
validator:
  # With `auto`, the validator runs without the gRPC Service and needs no token. `failover.enabled` also turns it on.
  enabled: auto
  resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 1Gi}}

# This component watches the cluster's Jobs. See docs/sources/KUBERNETES-JOBS.md.
kubernetes:
  enabled: auto
  replicas: 1
  # The chart creates a Role in each of these namespaces, which must exist. If the list is empty, the component watches
  # all namespaces with a ClusterRole.
  namespaces: []
  customResources: [argoproj.io/v1alpha1/workflows, tekton.dev/v1/pipelineruns, tekton.dev/v1/taskruns]
  # The controller applies StatefulJob and Source resources.
  controller: true
  # The chart installs the CRDs of both resources.
  crds: true
  # An admission webhook validates both resources during `kubectl apply`.
  webhook: true
  # This Secret holds tls.crt and tls.key for RELEASE-webhook.NAMESPACE.svc. By default, the chart generates them.
  tlsSecret: ""
  # With tlsSecret, set this to the certificate of its CA, in PEM format.
  caBundle: ""
  # Alternatively, annotate the ValidatingWebhookConfiguration so that a controller injects the CA.
  webhookAnnotations: {}
  # If true, a finalizer keeps finished Jobs until they are reported. This needs permission to patch Jobs.
  finalizer: false
  # You can set these keys of the table [kubernetes]: selector, pod_selector, instance, tenant, tenants, zone,
  # cron_jobs, watch_timeout, guard and max_cordoned.
  settings: {}
  resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 1Gi}}

# The node agent runs as a DaemonSet. Set kubernetes.settings.guard to let the controller act on its reports. See
# docs/capacity/AGENT.md.
agent:
  enabled: false
  # The key `token` of this Secret must hold a producer token for all tenants.
  tokenSecret: ""
  # The agent reports to this URL. The default is the API of this release.
  url: ""
  # If true, the agent counts failed writes. This adds the capabilities BPF and PERFMON.
  ebpf: false
  # The agent uses this image instead of image.repository and image.tag.
  image: ""
  # The node counts as short of memory when less than this percentage is available.
  memoryReserve: 15
  nodeSelector: {}
  tolerations: [{operator: Exists}]
  resources: {requests: {cpu: 20m, memory: 64Mi}, limits: {memory: 128Mi}}

# The scaler reports fleet sizes to KEDA at the Service RELEASE-scaler. The configuration needs a [fleets.NAME] table.
# See docs/capacity/SCALING.md.
scaler:
  enabled: false
  # Each entry creates a KEDA ScaledObject, for example:
  # {fleet: etl, deployment: workers, namespace: batch, maxReplicas: 50}
  # {fleet: own, service: ingest, maxReplicas: 8}
  scaledObjects: []
  resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 1Gi}}

# The placer advises schedulers on where to run jobs. It gets permission to read all Nodes and Pods, and to bind Pods.
# See docs/capacity/PLACEMENT.md.
placer:
  enabled: false
  # These settings become the table [placement], for example {advise: true, tenants: {shop: gold}}.
  settings: {}
  # This Secret holds ca.crt, tls.crt and tls.key for the placer's port. By default, the chart generates them.
  tlsSecret: ""
  # The chart can run a second kube-scheduler, which places the Pods whose schedulerName equals `name`. It preempts no
  # Pods, unless settings.advise is true.
  scheduler:
    # To enable it, specify a kube-scheduler image that matches your cluster's version.
    image: ""
    name: finality
    # Set this cluster's name if settings.clusters lists several Kubernetes clusters.
    cluster: ""
    # If false, Pods wait while the placer is down, so they never exceed a quota.
    ignorable: true
    resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 1Gi}}
  resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 1Gi}}

# The executor runs the actions that contracts request. The configuration needs actions.folder = "/etc/actions" and
# actions.targets. See docs/monitor/ACTIONS.md.
executor:
  enabled: false
  replicas: 1
  # Kubernetes actions may read and create Jobs in these namespaces.
  jobNamespaces: []
  # This maps the names of action files to their contents, for example {rerun.yaml: "apiVersion: ..."}.
  actions: {}
  # The entries of this Secret become environment variables, which actions refer to as {env: NAME}.
  secrets: ""
  resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 512Mi}}

# The archiver copies the logs to the configuration's archive.location. See docs/recover/VERIFY.md.
archive:
  enabled: false
  # If the location is a folder, specify a PersistentVolumeClaim to mount at /archive. With `serve`, all Pods share it.
  claim: ""
  # The entries of this Secret become environment variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  secrets: ""
  resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 1Gi}}

# The collector polls the systems in the configuration's [collectors.NAME] tables. See docs/sources/COLLECTORS.md.
collector:
  enabled: false
  # The entries of this Secret become environment variables, which `token_env` refers to.
  secrets: ""
  resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 1Gi}}

# A CronJob can run failover drills. It needs a configuration with two sites, and a Kafka user that may create and delete
# topics. See docs/recover/DRILLS.md.
drill:
  # To enable drills, set a cron schedule such as "15 3 * * *".
  schedule: ""
  # This is the name of a built-in scenario, or a file such as /reports/own.yaml.
  scenario: primary-killed
  # This PersistentVolumeClaim stores the reports.
  claim: ""
  resources: {requests: {cpu: "1", memory: 1Gi}, limits: {memory: 4Gi}}

# An Ingress publishes the dashboard and the HTTP API.
ingress:
  enabled: false
  host: ""
  className: ""
  # This Secret holds the host's certificate. An Ingress needs either this or `withoutTls`.
  tlsSecret: ""
  # Set this to true if TLS ends elsewhere, such as at a load balancer. Otherwise tokens would travel unencrypted.
  withoutTls: false
  annotations: {}

# The policy allows incoming connections to the metrics and service ports, and outgoing ones to DNS and the ports below.
networkPolicy:
  enabled: true
  # The Pods may connect to these ports, which are those of Kafka, Redis, HTTPS and mail. Write a range as "8500-8599".
  ports: [9092, 9093, 6379, 443, 465, 587]
  # This also allows the ports of the brokers and URLs in the configuration, unless that is in existingSecret.
  fromConfig: true
  # Only Pods that get a service account token may connect to these ports of the Kubernetes API server.
  apiServerPorts: [443, 6443]

serviceMonitor:
  enabled: false
  # Set the labels by which your Prometheus selects ServiceMonitors.
  labels: {}

# This installs the alert rules from deploy/monitoring/alerts.yaml.
prometheusRule:
  enabled: false
  labels: {}

# The chart can create topics, users and ACLs as KafkaTopic and KafkaUser resources. This needs Strimzi 1.0 or newer,
# and a namespace that it watches. The resources remain after an uninstall, because deleting a KafkaTopic deletes its
# records.
strimzi:
  enabled: false
  cluster: kafka
  # This is the replication factor of each topic.
  replicas: 3
  # Each service gets its own certificate, with only the permissions that it needs. The files are mounted at
  # /etc/kafka/{ca.crt,user.crt,user.key}.
  users: true
  # If you change Finality's `namespace` or add source topics, save the output of `finality setup plan --json` and pass
  # it with --set-file strimzi.plan=FILE.
  plan: ""
nodeSelector: {}
tolerations: []
