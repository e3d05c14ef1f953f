# Three nodes on one machine, and a fourth that can join them, to try a cluster: see docs/operating/install.md.
# They have no users, so they are published on 127.0.0.1 only.
name: sierradb

x-trust: &trust
  SIERRA_NETWORK_TRUSTED: subnet # the containers of this file, and the host

x-node: &node
  image: sierradb
  pull_policy: never
  command:
    - --node-count=3
    - --cluster-address=0.0.0.0:7100
    - --join=db-0,db-1,db-2
    - --secret-file=/run/secrets/cluster
  secrets: [cluster]
  user: "10001:10001"
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 30s

services:
  db-0:
    <<: *node
    hostname: db-0
    environment: {<<: *trust, SIERRADB_NODE_INDEX: "0"}
    ports: ["127.0.0.1:9090:9090"]
    volumes: ["db-0:/app/data"]
  db-1:
    <<: *node
    hostname: db-1
    environment: {<<: *trust, SIERRADB_NODE_INDEX: "1"}
    ports: ["127.0.0.1:9091:9090"]
    volumes: ["db-1:/app/data"]
  db-2:
    <<: *node
    hostname: db-2
    environment: {<<: *trust, SIERRADB_NODE_INDEX: "2"}
    ports: ["127.0.0.1:9092:9090"]
    volumes: ["db-2:/app/data"]
  db-3:
    <<: *node
    profiles: [more]
    hostname: db-3
    command:
      - --cluster-address=0.0.0.0:7100
      - --join=db-0,db-1,db-2
      - --secret-file=/run/secrets/cluster
    environment: *trust
    ports: ["127.0.0.1:9093:9090"]
    volumes: ["db-3:/app/data"]

volumes:
  db-0:
  db-1:
  db-2:
  db-3:

secrets:
  cluster:
    file: secrets/cluster
