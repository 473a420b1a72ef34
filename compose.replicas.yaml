# Three replicas on one machine, to watch a failover. Run `make image` first, then:
#
#   export COMPOSE_FILE=compose.replicas.yaml
#   docker compose up --wait
#   docker compose exec proxy kdbctl status
#   docker compose kill kv-1
#
# It has no password and no TLS. Only the proxy's port is published, on loopback.
name: eraftkdb-replicas

x-program: &program
  image: eraftkdb/eraftkdb:0.11.0
  pull_policy: never
  environment:
    KDB_META: meta-1:8080,meta-2:8080,meta-3:8080
  # The image's check is for a standalone.
  healthcheck:
    disable: true

# Without this, Docker would create a volume for each container that has no data.
x-stateless: &stateless
  <<: *program
  tmpfs: /data

x-meta: &meta
  <<: *program
  command: kdb-meta --data-dir /data --listen 0.0.0.0:8080 --tls off

# The disk is shared with other programs, so kv servers accept writes until it is almost full.
x-kv: &kv
  <<: *program
  command: >
    kdb-kv --data-dir /data --listen 0.0.0.0:8088 --meta meta-1:8080,meta-2:8080,meta-3:8080
    --tls off --disk-warn 95 --disk-full 99

services:
  meta-1: {<<: *meta, volumes: ["meta-1:/data"]}
  meta-2: {<<: *meta, volumes: ["meta-2:/data"]}
  meta-3: {<<: *meta, volumes: ["meta-3:/data"]}
  kv-1: {<<: *kv, volumes: ["kv-1:/data"]}
  kv-2: {<<: *kv, volumes: ["kv-2:/data"]}
  kv-3: {<<: *kv, volumes: ["kv-3:/data"]}

  # These three steps form the cluster and end. They change nothing when they run again.
  bootstrap:
    <<: *stateless
    command: kdbctl --timeout 60 bootstrap meta-1:8080,meta-2:8080,meta-3:8080
    depends_on: [meta-1, meta-2, meta-3, kv-1, kv-2, kv-3]
  join:
    <<: *stateless
    command: kdbctl --timeout 60 shard join 1 kv-1:8088,kv-2:8088,kv-3:8088
    depends_on:
      bootstrap: {condition: service_completed_successfully}
  slots:
    <<: *stateless
    command: kdbctl --timeout 60 shard move 1 0-1023
    depends_on:
      join: {condition: service_completed_successfully}

  proxy:
    <<: *stateless
    command: >
      kdb-proxy --listen 0.0.0.0:6379 --meta meta-1:8080,meta-2:8080,meta-3:8080
      --kv kv-1:8088,kv-2:8088,kv-3:8088 --kv-listen 127.0.0.1:12316
    healthcheck:
      test: [CMD, kdbctl, scan, --keys-only, --limit, "1"]
      interval: 2s
      start_period: 30s
    ports:
      - "127.0.0.1:${KDB_HOST_PORT:-6379}:6379"
    depends_on:
      slots: {condition: service_completed_successfully}

volumes:
  meta-1:
  meta-2:
  meta-3:
  kv-1:
  kv-2:
  kv-3:
