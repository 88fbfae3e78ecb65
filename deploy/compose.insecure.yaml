# The cluster of compose.yaml without TLS: anyone on its network can read and change all data.
# See docs/operate/deployment.md.
name: rutile

x-node: &node
  image: rutile
  pull_policy: never
  restart: unless-stopped
  # A store needs up to 23 seconds to transfer its leaders and finish its calls.
  stop_grace_period: 30s
  environment: { RUTILE_INSECURE: "1" }

x-pd: &pd
  <<: *node
  mem_limit: 1g
  healthcheck:
    test: [CMD, node, /opt/rutile/probe.mjs, 2379/health]
    interval: 10s
    timeout: 5s
    start_period: 1m

x-store: &store
  <<: *node
  mem_limit: 4g
  depends_on: [pd1, pd2, pd3]
  healthcheck:
    test: [CMD, node, /opt/rutile/probe.mjs, 20180/ready]
    interval: 10s
    timeout: 5s
    start_period: 1m

services:
  pd1:
    <<: *pd
    command:
      - pd-server
      - --name=pd1
      - --data-dir=/var/lib/rutile/pd
      - --client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://pd1:2379
      - --peer-urls=http://0.0.0.0:2380
      - --advertise-peer-urls=http://pd1:2380
      - --initial-cluster=pd1=http://pd1:2380,pd2=http://pd2:2380,pd3=http://pd3:2380
    volumes: ["pd1:/var/lib/rutile"]
    ports: ["127.0.0.1:2379:2379"]
  pd2:
    <<: *pd
    command:
      - pd-server
      - --name=pd2
      - --data-dir=/var/lib/rutile/pd
      - --client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://pd2:2379
      - --peer-urls=http://0.0.0.0:2380
      - --advertise-peer-urls=http://pd2:2380
      - --initial-cluster=pd1=http://pd1:2380,pd2=http://pd2:2380,pd3=http://pd3:2380
    volumes: ["pd2:/var/lib/rutile"]
  pd3:
    <<: *pd
    command:
      - pd-server
      - --name=pd3
      - --data-dir=/var/lib/rutile/pd
      - --client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://pd3:2379
      - --peer-urls=http://0.0.0.0:2380
      - --advertise-peer-urls=http://pd3:2380
      - --initial-cluster=pd1=http://pd1:2380,pd2=http://pd2:2380,pd3=http://pd3:2380
    volumes: ["pd3:/var/lib/rutile"]
  store1:
    <<: *store
    command:
      - tikv-server
      - --stores=2
      - --data-dir=/var/lib/rutile/store
      - --pd-endpoints=pd1:2379,pd2:2379,pd3:2379
      - --addr=0.0.0.0:20160
      - --advertise-addr=store1:20160
      - --status-addr=0.0.0.0:20180
      - --advertise-status-addr=store1:20180
    volumes: ["store1:/var/lib/rutile"]
  store2:
    <<: *store
    command:
      - tikv-server
      - --stores=2
      - --data-dir=/var/lib/rutile/store
      - --pd-endpoints=pd1:2379,pd2:2379,pd3:2379
      - --addr=0.0.0.0:20160
      - --advertise-addr=store2:20160
      - --status-addr=0.0.0.0:20180
      - --advertise-status-addr=store2:20180
    volumes: ["store2:/var/lib/rutile"]
  store3:
    <<: *store
    command:
      - tikv-server
      - --stores=2
      - --data-dir=/var/lib/rutile/store
      - --pd-endpoints=pd1:2379,pd2:2379,pd3:2379
      - --addr=0.0.0.0:20160
      - --advertise-addr=store3:20160
      - --status-addr=0.0.0.0:20180
      - --advertise-status-addr=store3:20180
    volumes: ["store3:/var/lib/rutile"]

  prometheus:
    profiles: [monitoring]
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    command: [--config.file=/etc/prometheus/insecure.yml, --storage.tsdb.path=/prometheus]
    volumes: ["./prometheus:/etc/prometheus:ro", "prometheus:/prometheus"]
    ports: ["127.0.0.1:9090:9090"]
  grafana:
    extends: { file: compose.yaml, service: grafana }

volumes:
  pd1:
  pd2:
  pd3:
  store1:
  store2:
  store3:
  prometheus:
  grafana:
