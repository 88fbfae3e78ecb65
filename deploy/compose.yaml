# Three placement members and three nodes of two stores on one Docker host, with TLS.
# Run `deploy/certs.sh compose` first. See docs/operate/deployment.md.
name: rutile

x-certs: &certs
  type: bind
  source: ../certs/node
  target: /etc/rutile/certs
  read_only: true
  bind: { create_host_path: false }

x-config: &config ./compose.store.toml:/etc/rutile/store.toml:ro

x-node: &node
  image: rutile
  pull_policy: never
  restart: unless-stopped
  # A store needs up to 23 seconds to transfer its leaders and finish its calls.
  stop_grace_period: 30s
  # For the health check and `rutile ctl`.
  environment:
    RUTILE_CACERT: /etc/rutile/certs/ca.pem
    RUTILE_CERT: /etc/rutile/certs/node.pem
    RUTILE_KEY: /etc/rutile/certs/node-key.pem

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
      - --client-urls=https://0.0.0.0:2379
      - --advertise-client-urls=https://pd1:2379
      - --peer-urls=https://0.0.0.0:2380
      - --advertise-peer-urls=https://pd1:2380
      - --initial-cluster=pd1=https://pd1:2380,pd2=https://pd2:2380,pd3=https://pd3:2380
      - --cacert=/etc/rutile/certs/ca.pem
      - --cert=/etc/rutile/certs/node.pem
      - --key=/etc/rutile/certs/node-key.pem
    volumes: ["pd1:/var/lib/rutile", *certs]
    ports: ["127.0.0.1:2379:2379"]
  pd2:
    <<: *pd
    command:
      - pd-server
      - --name=pd2
      - --data-dir=/var/lib/rutile/pd
      - --client-urls=https://0.0.0.0:2379
      - --advertise-client-urls=https://pd2:2379
      - --peer-urls=https://0.0.0.0:2380
      - --advertise-peer-urls=https://pd2:2380
      - --initial-cluster=pd1=https://pd1:2380,pd2=https://pd2:2380,pd3=https://pd3:2380
      - --cacert=/etc/rutile/certs/ca.pem
      - --cert=/etc/rutile/certs/node.pem
      - --key=/etc/rutile/certs/node-key.pem
    volumes: ["pd2:/var/lib/rutile", *certs]
  pd3:
    <<: *pd
    command:
      - pd-server
      - --name=pd3
      - --data-dir=/var/lib/rutile/pd
      - --client-urls=https://0.0.0.0:2379
      - --advertise-client-urls=https://pd3:2379
      - --peer-urls=https://0.0.0.0:2380
      - --advertise-peer-urls=https://pd3:2380
      - --initial-cluster=pd1=https://pd1:2380,pd2=https://pd2:2380,pd3=https://pd3:2380
      - --cacert=/etc/rutile/certs/ca.pem
      - --cert=/etc/rutile/certs/node.pem
      - --key=/etc/rutile/certs/node-key.pem
    volumes: ["pd3:/var/lib/rutile", *certs]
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
      - --config=/etc/rutile/store.toml
    volumes: ["store1:/var/lib/rutile", *certs, *config]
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
      - --config=/etc/rutile/store.toml
    volumes: ["store2:/var/lib/rutile", *certs, *config]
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
      - --config=/etc/rutile/store.toml
    volumes: ["store3:/var/lib/rutile", *certs, *config]

  prometheus:
    profiles: [monitoring]
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    volumes:
      - ./prometheus:/etc/prometheus:ro
      - prometheus:/prometheus
      - { <<: *certs, source: ../certs/prometheus }
    ports: ["127.0.0.1:9090:9090"]
  grafana:
    profiles: [monitoring]
    image: grafana/grafana:12.1.0
    restart: unless-stopped
    volumes:
      - ./grafana/datasource.yaml:/etc/grafana/provisioning/datasources/rutile.yaml:ro
      - ./grafana/provider.yaml:/etc/grafana/provisioning/dashboards/rutile.yaml:ro
      - ./grafana/rutile.json:/etc/grafana/dashboards/rutile.json:ro
      - grafana:/var/lib/grafana
    ports: ["127.0.0.1:3000:3000"]

volumes:
  pd1:
  pd2:
  pd3:
  store1:
  store2:
  store3:
  prometheus:
  grafana:
