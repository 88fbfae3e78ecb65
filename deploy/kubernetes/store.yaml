# The store nodes. Remove a node's stores with `rutile ctl store remove` before you lower `replicas`.
# See docs/operate/deployment.md.
apiVersion: v1
kind: Service
metadata:
  name: rutile-store
spec:
  clusterIP: None
  # Nodes must reach each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app: rutile-store }
  ports:
    - { name: grpc, port: 20160 }
    - { name: status, port: 20180 }
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: rutile-store
data:
  store.toml: |
    [security]
    ca-path = "/etc/rutile/certs/ca.pem"
    cert-path = "/etc/rutile/certs/node.pem"
    key-path = "/etc/rutile/certs/node-key.pem"
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rutile-store
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: rutile-store }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rutile-store
spec:
  serviceName: rutile-store
  replicas: 3
  # A quorum needs several pods, so none may wait for another to become ready.
  podManagementPolicy: Parallel
  # With Parallel, a rolling update would stop a pod while another is not ready. Pods are
  # therefore updated one by one, by update.sh. The null removes the default that the API server
  # gave the StatefulSets of releases up to 0.4.0, which it does not allow with OnDelete.
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  selector:
    matchLabels: { app: rutile-store }
  template:
    metadata:
      labels: { app: rutile-store }
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/scheme: https
        prometheus.io/port: "20180"
    spec:
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: rutile-store }
      containers:
        - name: store
          image: rutile
          imagePullPolicy: IfNotPresent
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: PD
              value: rutile-pd.$(NAMESPACE).svc
            - name: HOST
              value: $(POD).rutile-store.$(NAMESPACE).svc
            # The probes and `rutile ctl` read these.
            - { name: RUTILE_CACERT, value: /etc/rutile/certs/ca.pem }
            - { name: RUTILE_CERT, value: /etc/rutile/certs/node.pem }
            - { name: RUTILE_KEY, value: /etc/rutile/certs/node-key.pem }
          args:
            - tikv-server
            # One for each requested core. It can be raised, but not lowered.
            - --stores=2
            - --config=/etc/rutile/config/store.toml
            - --data-dir=/var/lib/rutile/store
            - --pd-endpoints=rutile-pd-0.$(PD):2379,rutile-pd-1.$(PD):2379,rutile-pd-2.$(PD):2379
            - --addr=0.0.0.0:20160
            - --advertise-addr=$(HOST):20160
            - --status-addr=0.0.0.0:20180
            - --advertise-status-addr=$(HOST):20180
          ports:
            - { name: grpc, containerPort: 20160 }
            - { name: status, containerPort: 20180 }
          # Startup and liveness do not depend on other nodes: a restart cannot restore a quorum.
          startupProbe:
            exec: { command: [node, /opt/rutile/probe.mjs, 20180/status] }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 120
          livenessProbe:
            exec: { command: [node, /opt/rutile/probe.mjs, 20180/status] }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            exec: { command: [node, /opt/rutile/probe.mjs, 20180/ready] }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: { cpu: 2, memory: 4Gi }
            limits: { memory: 4Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/rutile }
            - { name: certs, mountPath: /etc/rutile/certs, readOnly: true }
            - { name: config, mountPath: /etc/rutile/config, readOnly: true }
      volumes:
        # ../certs.sh makes this secret. The mode is 0440.
        - { name: certs, secret: { secretName: rutile-node, defaultMode: 288 } }
        - { name: config, configMap: { name: rutile-store } }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 100Gi }
