# This file runs two sites on one machine, for drills. Start them with: docker compose up --wait
# It publishes Kafka and Valkey on 127.0.0.1 without a password, so every user of the machine can read and change all
# data. For real jobs, use deploy/compose/small.yaml, or add deploy/compose/secured/compose.yaml.
# To run finality commands on the host: export FINALITY_CONFIG=deploy/compose/host.toml
# Every service follows the role of its site, so a takeover needs only the commands in docs/recover/TAKEOVER.md.
# On the network `link`, each site reaches the other's Kafka and Valkey. To interrupt replication:
# docker network disconnect finality_link finality-copier-1
# The services reload deploy/compose/finality.toml when you edit it in place; see docs/operate/RELOAD.md.
# To use a copy of that file instead, set COMPOSE_SETTINGS to its absolute path.
name: finality

x-service: &service
  image: ${FINALITY_IMAGE:-finality:latest}
  restart: unless-stopped
  read_only: true
  tmpfs: [/var/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 30s
  mem_limit: 1g
  environment: &environment
    FINALITY_FOLLOW_ROLE: "true"
    FINALITY_POSTPONE_FOLD_SWITCH: ${FINALITY_POSTPONE_FOLD_SWITCH:-false}
  volumes:
    - &settings ${COMPOSE_SETTINGS:-./deploy/compose/finality.toml}:/etc/finality/finality.toml:ro
  depends_on: {setup: {condition: service_completed_successfully}}

x-indexed: &indexed # Each of these services has its own job index, unless the configuration has index.url.
  <<: *service
  environment: &indexed-environment {<<: *environment, PGPASSWORD: "${POSTGRES_PASSWORD:-finality}"}
  volumes: [*settings, "index-primary:/var/lib/finality"]

x-voter: &voter # The voters of a site keep their finished runs in one volume, each in files of its own.
  <<: *service
  environment: {<<: *environment, FINALITY_STATE_DIR: /var/lib/finality}
  volumes: [*settings, "state-primary:/var/lib/finality"]

x-kafka: &kafka
  extends: {file: deploy/compose/servers.yaml, service: kafka}

x-kafka-settings: &kafka-settings
  KAFKA_LISTENERS: INSIDE://:9092,HOST://:19092,CONTROLLER://:9093

x-valkey: &valkey
  extends: {file: deploy/compose/servers.yaml, service: valkey}

services:
  kafka-primary:
    <<: *kafka
    environment:
      <<: *kafka-settings
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka-primary:9092,HOST://127.0.0.1:19092
    ports: ["127.0.0.1:19092:19092"]
    volumes: ["kafka-primary:/var/lib/kafka/data"]
    networks: [primary, link]
  kafka-dr:
    <<: *kafka
    environment:
      <<: *kafka-settings
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka-dr:9092,HOST://127.0.0.1:29092
    ports: ["127.0.0.1:29092:19092"]
    volumes: ["kafka-dr:/var/lib/kafka/data"]
    networks: [dr, link]
  valkey-primary:
    <<: *valkey
    ports: ["127.0.0.1:16379:6379"]
    networks: [primary, link]
  valkey-dr:
    <<: *valkey
    ports: ["127.0.0.1:26379:6379"]
    networks: [dr, link]
  # The witness lets the standby take over without a command. Enable the table [failover] in the configuration and in
  # deploy/compose/host.toml, and then run: docker compose --profile witness up --wait
  witness:
    <<: *valkey
    profiles: [witness]
    ports: ["127.0.0.1:36379:6379"]
    networks: [primary, dr]

  setup: # This creates the topics, and keeps the records of existing ones.
    <<: *service
    command: [setup, apply, --partitions, "${PARTITIONS:-8}"]
    restart: "no"
    healthcheck: {disable: true}
    depends_on:
      kafka-primary: {condition: service_healthy}
      kafka-dr: {condition: service_healthy}
      valkey-primary: {condition: service_healthy}
      valkey-dr: {condition: service_healthy}
    networks: [primary, dr]

  # The services of the site `primary`, which is active at first.
  ingest:
    <<: *service
    command: [run, ingest]
    networks: [primary, link]
  r1:
    <<: *voter
    command: [run, reconciler, --replica, r1]
    networks: [primary, link]
  r2:
    <<: *voter
    command: [run, reconciler, --replica, r2]
    networks: [primary, link]
  r3:
    <<: *voter
    command: [run, reconciler, --replica, r3]
    networks: [primary, link]
  projector:
    <<: *service
    command: [run, projector]
    networks: [primary, link]
  copier-primary:
    <<: *service
    command: [run, copier, --site, primary, --from, dr]
    networks: [primary, link]
  validator: # This sends job alerts. Its gRPC job stream rejects all callers until an API token exists.
    <<: *indexed
    command: [run, validator, --listen, "0.0.0.0:8090", --index, /var/lib/finality/validator.sqlite]
    environment: {<<: *indexed-environment, FINALITY_START_LOCKED: "true"}
    ports: ["127.0.0.1:8090:8090"]
    networks: [primary, dr]
  api: &api # Create an API token first, and then run: docker compose --profile api up --wait
    <<: *indexed
    profiles: [api]
    command: [run, api, --listen, "0.0.0.0:8080", --index, /var/lib/finality/api.sqlite]
    ports: ["127.0.0.1:8080:8080"]
    networks: [primary, dr]
  scaler: # This reports fleet sizes to KEDA or another autoscaler.
    <<: *indexed
    profiles: [scaling]
    command: [run, scaler, --listen, "0.0.0.0:8091", --index, /var/lib/finality/scaler.sqlite]
    ports: ["127.0.0.1:8091:8091"]
    networks: [primary]
  # This container also runs an API, which reaches the placer on loopback and needs a token. See
  # docs/capacity/PLACEMENT.md.
  placer:
    <<: *indexed
    profiles: [placement]
    command: [serve, --only, "api,placer", --listen, "0.0.0.0:8080", --index, /var/lib/finality/placer.sqlite]
    ports: ["127.0.0.1:8082:8080"]
    networks: [primary, dr]
  executor: &executor # This runs the actions in deploy/compose/actions when a contract requests them.
    <<: *service
    profiles: [actions]
    command: [run, executor]
    volumes: [*settings, "./deploy/compose/actions:/etc/finality/actions:ro"]
    networks: [primary, dr]
  archive: # This copies the active site's logs to the volume `archive`. See docs/recover/VERIFY.md.
    <<: *service
    profiles: [archive]
    command: [run, archive]
    volumes: [*settings, "archive:/var/lib/finality"]
    networks: [primary, dr]
  collector: # This polls the systems in the [collectors.NAME] tables. See docs/sources/COLLECTORS.md.
    <<: *service
    profiles: [collectors]
    command: [run, collector]
    environment: [GITHUB_TOKEN, GITLAB_TOKEN, JENKINS_TOKEN, TEMPORAL_TOKEN]
    networks: [primary, dr]
  # These services keep the job index in PostgreSQL. Enable the table [index] in the configuration, and then run:
  # docker compose --profile postgres up --wait
  postgres:
    image: ${POSTGRES_IMAGE:-postgres:17}
    profiles: [postgres]
    restart: unless-stopped
    stop_grace_period: 60s
    mem_limit: 1g
    shm_size: 256m
    environment: {POSTGRES_USER: finality, POSTGRES_PASSWORD: "${POSTGRES_PASSWORD:-finality}"}
    healthcheck:
      test: ["CMD", "pg_isready", "--host", "127.0.0.1", "--username", "finality"]
      interval: 2s
      timeout: 5s
      retries: 60
    volumes: ["postgres:/var/lib/postgresql/data"]
    networks: [primary]
  indexer: &indexer
    <<: *indexed
    profiles: [postgres]
    command: [run, indexer]
    volumes: [*settings]
    depends_on:
      setup: {condition: service_completed_successfully}
      postgres: {condition: service_healthy}
    networks: [primary, dr]

  # The services of the site `dr`, which is the standby at first.
  ingest-dr:
    <<: *service
    command: [run, ingest, --site, dr]
    networks: [dr, link]
  copier:
    <<: *service
    command: [run, copier, --site, dr, --from, primary]
    networks: [dr, link]
  standby:
    <<: *voter
    command: [run, standby, --site, dr]
    volumes: [*settings, "state-dr:/var/lib/finality"]
    networks: [dr, link]
  projector-dr:
    <<: *service
    command: [run, projector, --site, dr]
    networks: [dr, link]
  validator-dr:
    <<: *indexed
    command: [run, validator, --site, dr, --index, /var/lib/finality/validator.sqlite]
    volumes: [*settings, "index-dr:/var/lib/finality"]
    networks: [primary, dr]
  api-dr:
    <<: *api
    command: [run, api, --site, dr, --listen, "0.0.0.0:8080", --index, /var/lib/finality/api.sqlite]
    volumes: [*settings, "index-dr:/var/lib/finality"]
    ports: ["127.0.0.1:8081:8080"]
  executor-dr:
    <<: *executor
    command: [run, executor, --site, dr]
  indexer-dr:
    <<: *indexer
    command: [run, indexer, --site, dr]

networks:
  primary:
  dr:
  link:

volumes:
  archive:
  index-primary:
  index-dr:
  kafka-primary:
  kafka-dr:
  postgres:
  state-primary:
  state-dr:
