# A cluster of containers on one machine: three job managers, two task managers, a SQL server and a Kafka.
#
#	docker build -f deploy/Dockerfile -t weir .
#	docker compose -f deploy/compose.yaml up -d
#	docker compose -f deploy/compose.yaml exec jm-1 weir nodes
#
# The page is https://127.0.0.1:8081; its password is in the volume keys: weir ca makes it, and
# the certificates, at the first start. Tables and checkpoints are in the volume store, which all
# containers share; over several machines it is a bucket: checkpoints and lake of &manager.
#
# PostgreSQL clients connect to 127.0.0.1:5433 with TLS, and with a token as the password:
#
#	docker compose -f deploy/compose.yaml exec jm-1 weir token create --role analyst --name anna
name: weir

x-weir: &weir
  image: ${WEIR_IMAGE:-weir}
  restart: on-failure
  environment: &keys
    WEIR_TLS_CA: /keys/ca.pem
    WEIR_SECRET_FILE: /keys/secret
    WEIR_TLS_CERT: /keys/node.pem
    WEIR_TLS_KEY: /keys/node-key.pem
  depends_on:
    keys: {condition: service_completed_successfully}
  stop_grace_period: 2m # covers --leave-within, which is 90 s
  healthcheck:
    test: [CMD, curl, --fail, --silent, "http://127.0.0.1:8082/readyz"]
    interval: 5s

x-manager: &manager
  <<: *weir
  command: [jobmanager, --listen=0.0.0.0:8081, --health=127.0.0.1:8082, --task-managers=0.0.0.0:6123,
    "--join=jm-1:6123,jm-2:6123,jm-3:6123", --checkpoints=/store/checkpoints, --lake=/store/lake, --kafka=kafka:9092]
  environment:
    <<: *keys
    WEIR_JOB_MANAGER: 127.0.0.1:8081 # for commands in the container

x-tasks: &tasks
  <<: *weir
  command: [taskmanager, "--job-manager=jm-1:6123,jm-2:6123,jm-3:6123", --rows=0.0.0.0:6124, --health=127.0.0.1:8082]

services:
  keys: # certificates and the secret, once
    image: ${WEIR_IMAGE:-weir}
    user: root
    entrypoint: [sh, -c]
    command: ["test -f /keys/node.pem || weir ca --dir /keys --host 127.0.0.1 node; chown -R 10001 /keys /store"]
    volumes: [keys:/keys, store:/store]

  kafka:
    image: apache/kafka:4.1.0
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
    volumes: [kafka:/var/lib/kafka/data]

  jm-1:
    <<: *manager
    hostname: jm-1
    ports: ["127.0.0.1:8081:8081"]
    volumes: [jm-1:/var/lib/weir, keys:/keys:ro, store:/store]
  jm-2:
    <<: *manager
    hostname: jm-2
    volumes: [jm-2:/var/lib/weir, keys:/keys:ro, store:/store]
  jm-3:
    <<: *manager
    hostname: jm-3
    volumes: [jm-3:/var/lib/weir, keys:/keys:ro, store:/store]
  tm-1:
    <<: *tasks
    hostname: tm-1
    environment: {<<: *keys, WEIR_NAME: tm-1}
    volumes: [keys:/keys:ro, store:/store]
  tm-2:
    <<: *tasks
    hostname: tm-2
    environment: {<<: *keys, WEIR_NAME: tm-2}
    volumes: [keys:/keys:ro, store:/store]
  sql:
    <<: *weir
    entrypoint: [tini, --, weir-sql]
    command: [--listen=0.0.0.0:5433, --login, --tls-cert=/keys/node.pem, --tls-key=/keys/node-key.pem,
      "--job-manager=jm-1:8081,jm-2:8081,jm-3:8081", --lake=/store/lake, --temp=/tmp, --index-dir=/tmp/indexes]
    environment: {WEIR_TLS_CA: /keys/ca.pem} # it acts with its clients' tokens, and not with the secret
    healthcheck:
      test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/5433"]
      interval: 5s
    ports: ["127.0.0.1:5433:5433"]
    volumes: [keys:/keys:ro, store:/store]

volumes: {keys: , store: , kafka: , jm-1: , jm-2: , jm-3: }
