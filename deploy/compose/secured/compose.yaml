# This overlay for compose.yaml adds TLS and authentication, and gives each service only the permissions that it needs.
# Run deploy/compose/secured/make first, and then:
# docker compose -f compose.yaml -f deploy/compose/secured/compose.yaml up --wait
# To run finality commands on the host: export FINALITY_CONFIG=.finality/secured/host.toml

x-kafka: &kafka # Services authenticate with SCRAM. The broker and the setup use certificates on the listener ADMIN.
  KAFKA_LISTENERS: INSIDE://:9092,HOST://:19092,ADMIN://:9094,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:SASL_SSL,HOST:SASL_SSL,ADMIN:SSL,CONTROLLER:SSL
  KAFKA_INTER_BROKER_LISTENER_NAME: ADMIN
  KAFKA_SASL_ENABLED_MECHANISMS: SCRAM-SHA-512
  KAFKA_LISTENER_NAME_INSIDE_SCRAM___SHA___512_SASL_JAAS_CONFIG: &scram org.apache.kafka.common.security.scram.ScramLoginModule required;
  KAFKA_LISTENER_NAME_HOST_SCRAM___SHA___512_SASL_JAAS_CONFIG: *scram
  KAFKA_LISTENER_NAME_ADMIN_SSL_CLIENT_AUTH: required
  KAFKA_LISTENER_NAME_CONTROLLER_SSL_CLIENT_AUTH: required
  KAFKA_SSL_KEYSTORE_TYPE: PEM
  KAFKA_SSL_KEYSTORE_LOCATION: /run/secrets/kafka.store
  KAFKA_SSL_TRUSTSTORE_TYPE: PEM
  KAFKA_SSL_TRUSTSTORE_LOCATION: /run/secrets/authority.pem
  KAFKA_AUTHORIZER_CLASS_NAME: org.apache.kafka.metadata.authorizer.StandardAuthorizer
  KAFKA_SUPER_USERS: User:CN=kafka-primary;User:CN=kafka-dr;User:CN=setup

x-valkey: &valkey
  command:
    [valkey-server, --port, "0", --tls-port, "6379", --tls-auth-clients, "no", --tls-cert-file, /run/secrets/valkey.pem,
     --tls-key-file, /run/secrets/valkey.key, --tls-ca-cert-file, /run/secrets/authority.pem,
     --aclfile, /users/users.acl, --save, "", --maxmemory-policy, noeviction]
  healthcheck:
    test: ["CMD", "bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/6379"]
  depends_on: {setup: {condition: service_completed_successfully}}

services:
  kafka-primary:
    environment:
      <<: *kafka
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka-primary:9092,HOST://127.0.0.1:19092,ADMIN://kafka-primary:9094
    secrets: [authority.pem, {source: kafka-primary.store, target: kafka.store}]
  kafka-dr:
    environment:
      <<: *kafka
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka-dr:9092,HOST://127.0.0.1:29092,ADMIN://kafka-dr:9094
    secrets: [authority.pem, {source: kafka-dr.store, target: kafka.store}]
  valkey-primary:
    <<: *valkey
    volumes: ["users-primary:/users:ro"]
    secrets:
      - authority.pem
      - {source: valkey-primary.pem, target: valkey.pem}
      - {source: valkey-primary.key, target: valkey.key}
  valkey-dr:
    <<: *valkey
    volumes: ["users-dr:/users:ro"]
    secrets:
      - authority.pem
      - {source: valkey-dr.pem, target: valkey.pem}
      - {source: valkey-dr.key, target: valkey.key}
  witness:
    <<: *valkey
    secrets:
      - authority.pem
      - {source: witness.pem, target: valkey.pem}
      - {source: witness.key, target: valkey.key}
      - {source: witness.acl, target: /users/users.acl}
  postgres: # The server accepts only a key that no other user can read, so it gets a copy.
    user: "999:999"
    command:
      - bash
      - -c
      - >-
        install --mode 600 /run/secrets/postgres.key /run/postgresql/server.key &&
        printf 'local all all trust\nhostssl all all all scram-sha-256\n' >/run/postgresql/pg_hba.conf &&
        exec docker-entrypoint.sh postgres -c hba_file=/run/postgresql/pg_hba.conf
        -c ssl=on -c ssl_cert_file=/run/secrets/postgres.pem -c ssl_key_file=/run/postgresql/server.key
    environment: {POSTGRES_PASSWORD: "", POSTGRES_PASSWORD_FILE: /run/secrets/postgres.password}
    secrets: [postgres.pem, postgres.key, postgres.password]

  setup: # This also creates the users, so Redis waits for it.
    entrypoint: [python3, /etc/finality/grant.py]
    command: [--partitions, "${PARTITIONS:-8}"]
    user: "0:0" # It needs root to write to new volumes.
    environment: {FINALITY_CONFIG: /run/secrets/finality.toml}
    volumes:
      - ./deploy/compose/secured/grant.py:/etc/finality/grant.py:ro
      - users-primary:/users/primary
      - users-dr:/users/dr
    secrets:
      - authority.pem
      - setup.pem
      - setup.key
      - kafka.users
      - valkey-primary.users
      - valkey-dr.users
      - {source: setup.toml, target: finality.toml}
    depends_on: !override
      kafka-primary: {condition: service_healthy}
      kafka-dr: {condition: service_healthy}

  ingest: &service
    environment: {FINALITY_CONFIG: /run/secrets/finality.toml}
    secrets: [authority.pem, {source: ingest.toml, target: finality.toml}]
  r1:
    <<: *service
    secrets: [authority.pem, {source: r1.toml, target: finality.toml}]
  r2:
    <<: *service
    secrets: [authority.pem, {source: r2.toml, target: finality.toml}]
  r3:
    <<: *service
    secrets: [authority.pem, {source: r3.toml, target: finality.toml}]
  projector:
    <<: *service
    secrets: [authority.pem, {source: projector.toml, target: finality.toml}]
  api: &indexed # The password and the TLS settings for PostgreSQL are in a connection service file.
    environment:
      FINALITY_CONFIG: /run/secrets/finality.toml
      PGSERVICEFILE: /run/secrets/postgres.conf
      PGSERVICE: finality
      PGPASSWORD: ""
    secrets: [authority.pem, postgres-authority.pem, postgres.conf, {source: api.toml, target: finality.toml}]
  validator:
    <<: *indexed
    secrets: [authority.pem, postgres-authority.pem, postgres.conf, {source: validator.toml, target: finality.toml}]
  scaler:
    <<: *indexed
    secrets: [authority.pem, postgres-authority.pem, postgres.conf, {source: scaler.toml, target: finality.toml}]
  placer:
    <<: *indexed
    secrets: [authority.pem, postgres-authority.pem, postgres.conf, {source: placer.toml, target: finality.toml}]
  indexer:
    <<: *indexed
    secrets: [authority.pem, postgres-authority.pem, postgres.conf, {source: indexer.toml, target: finality.toml}]
  executor: &executor
    <<: *service
    secrets: [authority.pem, {source: executor.toml, target: finality.toml}]
    volumes: ["./deploy/compose/actions:/run/secrets/actions:ro"] # It looks for them beside its configuration.
  archive:
    <<: *service
    secrets: [authority.pem, {source: archive.toml, target: finality.toml}]
  collector:
    <<: *service
    secrets: [authority.pem, {source: collector.toml, target: finality.toml}]
  copier-primary:
    <<: *service
    secrets: [authority.pem, {source: copier-primary.toml, target: finality.toml}]
  ingest-dr:
    <<: *service
    secrets: [authority.pem, {source: ingest-dr.toml, target: finality.toml}]
  projector-dr:
    <<: *service
    secrets: [authority.pem, {source: projector-dr.toml, target: finality.toml}]
  validator-dr:
    <<: *indexed
    secrets: [authority.pem, postgres-authority.pem, postgres.conf, {source: validator-dr.toml, target: finality.toml}]
  api-dr:
    <<: *indexed
    secrets: [authority.pem, postgres-authority.pem, postgres.conf, {source: api-dr.toml, target: finality.toml}]
  indexer-dr:
    <<: *indexed
    secrets: [authority.pem, postgres-authority.pem, postgres.conf, {source: indexer-dr.toml, target: finality.toml}]
  executor-dr:
    <<: *executor
    secrets: [authority.pem, {source: executor-dr.toml, target: finality.toml}]
  copier:
    <<: *service
    secrets: [authority.pem, {source: copier.toml, target: finality.toml}]
  standby:
    <<: *service
    secrets: [authority.pem, {source: standby.toml, target: finality.toml}]

secrets:
  authority.pem: {file: .finality/secured/authority.pem}
  kafka-primary.store: {file: .finality/secured/kafka-primary.store}
  kafka-dr.store: {file: .finality/secured/kafka-dr.store}
  valkey-primary.pem: {file: .finality/secured/valkey-primary.pem}
  valkey-primary.key: {file: .finality/secured/valkey-primary.key}
  valkey-dr.pem: {file: .finality/secured/valkey-dr.pem}
  valkey-dr.key: {file: .finality/secured/valkey-dr.key}
  witness.pem: {file: .finality/secured/witness.pem}
  witness.key: {file: .finality/secured/witness.key}
  witness.acl: {file: .finality/secured/witness.acl}
  postgres-authority.pem: {file: .finality/secured/postgres-authority.pem}
  postgres.pem: {file: .finality/secured/postgres.pem}
  postgres.key: {file: .finality/secured/postgres.key}
  postgres.password: {file: .finality/secured/postgres.password}
  postgres.conf: {file: .finality/secured/postgres.conf}
  setup.pem: {file: .finality/secured/setup.pem}
  setup.key: {file: .finality/secured/setup.key}
  kafka.users: {file: .finality/secured/kafka.users}
  valkey-primary.users: {file: .finality/secured/valkey-primary.users}
  valkey-dr.users: {file: .finality/secured/valkey-dr.users}
  setup.toml: {file: .finality/secured/setup.toml}
  ingest.toml: {file: .finality/secured/ingest.toml}
  r1.toml: {file: .finality/secured/r1.toml}
  r2.toml: {file: .finality/secured/r2.toml}
  r3.toml: {file: .finality/secured/r3.toml}
  projector.toml: {file: .finality/secured/projector.toml}
  api.toml: {file: .finality/secured/api.toml}
  validator.toml: {file: .finality/secured/validator.toml}
  scaler.toml: {file: .finality/secured/scaler.toml}
  placer.toml: {file: .finality/secured/placer.toml}
  indexer.toml: {file: .finality/secured/indexer.toml}
  executor.toml: {file: .finality/secured/executor.toml}
  archive.toml: {file: .finality/secured/archive.toml}
  collector.toml: {file: .finality/secured/collector.toml}
  copier.toml: {file: .finality/secured/copier.toml}
  standby.toml: {file: .finality/secured/standby.toml}
  copier-primary.toml: {file: .finality/secured/copier-primary.toml}
  ingest-dr.toml: {file: .finality/secured/ingest-dr.toml}
  projector-dr.toml: {file: .finality/secured/projector-dr.toml}
  validator-dr.toml: {file: .finality/secured/validator-dr.toml}
  api-dr.toml: {file: .finality/secured/api-dr.toml}
  executor-dr.toml: {file: .finality/secured/executor-dr.toml}
  indexer-dr.toml: {file: .finality/secured/indexer-dr.toml}

volumes:
  users-primary:
  users-dr:
