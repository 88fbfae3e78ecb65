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
          args:
            - pd-server
            - --name=$(POD)
            - --data-dir=/var/lib/rutile/pd
            - --client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://$(HOST):2379
            - --peer-urls=http://0.0.0.0:2380
            - --advertise-peer-urls=http://$(HOST):2380
            - --initial-cluster=rutile-pd-0=http://rutile-pd-0.$(PD):2380,rutile-pd-1=http://rutile-pd-1.$(PD):2380,rutile-pd-2=http://rutile-pd-2.$(PD):2380
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
          # Startup and liveness do not depend on other nodes: a restart cannot restore a quorum.
          startupProbe:
            httpGet: { path: /pd/api/v1/ping, port: client }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 120
          livenessProbe:
            httpGet: { path: /pd/api/v1/ping, port: client }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /health, port: client }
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
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
