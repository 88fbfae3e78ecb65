# Three placement members. Changing `replicas` does not change the membership.
# See docs/operate/deployment.md.
apiVersion: v1
kind: Service
metadata:
  name: rutile-pd
spec:
  clusterIP: None
  # Nodes must reach each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app: rutile-pd }
  ports:
    - { name: client, port: 2379 }
    - { name: peer, port: 2380 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rutile-pd
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: rutile-pd }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rutile-pd
spec:
  serviceName: rutile-pd
  replicas: 3
  # A quorum needs several pods, so none may wait for another to become ready.
  podManagementPolicy: Parallel
  # With Parallel, a rolling update would stop a pod while another is not ready. Pods are
  # therefore updated one by one, by update.sh. The null removes the default that the API server
  # gave the StatefulSets of releases up to 0.4.0, which it does not allow with OnDelete.
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  selector:
    matchLabels: { app: rutile-pd }
  template:
    metadata:
      labels: { app: rutile-pd }
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/scheme: https
        prometheus.io/port: "2379"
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
                matchLabels: { app: rutile-pd }
      containers:
        - name: pd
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
              value: $(POD).rutile-pd.$(NAMESPACE).svc
            - { name: SCHEME, value: https }
            # The probes and `rutile ctl` read these.
            - { name: RUTILE_CACERT, value: /etc/rutile/certs/ca.pem }
            - { name: RUTILE_CERT, value: /etc/rutile/certs/node.pem }
            - { name: RUTILE_KEY, value: /etc/rutile/certs/node-key.pem }
          args:
            - pd-server
            - --name=$(POD)
            - --data-dir=/var/lib/rutile/pd
            - --client-urls=$(SCHEME)://0.0.0.0:2379
            - --advertise-client-urls=$(SCHEME)://$(HOST):2379
            - --peer-urls=$(SCHEME)://0.0.0.0:2380
            - --advertise-peer-urls=$(SCHEME)://$(HOST):2380
            - --initial-cluster=rutile-pd-0=$(SCHEME)://rutile-pd-0.$(PD):2380,rutile-pd-1=$(SCHEME)://rutile-pd-1.$(PD):2380,rutile-pd-2=$(SCHEME)://rutile-pd-2.$(PD):2380
            - --cacert=$(RUTILE_CACERT)
            - --cert=$(RUTILE_CERT)
            - --key=$(RUTILE_KEY)
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
          # Startup and liveness do not depend on other nodes: a restart cannot restore a quorum.
          startupProbe:
            exec: { command: [node, /opt/rutile/probe.mjs, 2379/pd/api/v1/ping] }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 120
          livenessProbe:
            exec: { command: [node, /opt/rutile/probe.mjs, 2379/pd/api/v1/ping] }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            exec: { command: [node, /opt/rutile/probe.mjs, 2379/health] }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/rutile }
            - { name: certs, mountPath: /etc/rutile/certs, readOnly: true }
      volumes:
        # ../certs.sh makes this secret. The mode is 0440.
        - { name: certs, secret: { secretName: rutile-node, defaultMode: 288 } }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
