# The cluster of ../kubernetes without TLS: any pod that reaches it can read and change all data.
# `../kubernetes/update.sh --insecure` applies this. See docs/operate/deployment.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../kubernetes]
patches:
  - patch: |
      apiVersion: v1
      kind: ConfigMap
      metadata: { name: rutile-store }
      data: { store.toml: "# The stores' settings." }
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: { name: rutile-pd }
      spec:
        template:
          metadata:
            annotations: { prometheus.io/scheme: http }
          spec:
            containers:
              - name: pd
                env:
                  - { name: RUTILE_INSECURE, value: "1" }
                  - { name: SCHEME, value: http }
                  - { name: RUTILE_CACERT, value: "" }
                  - { name: RUTILE_CERT, value: "" }
                  - { name: RUTILE_KEY, value: "" }
                volumeMounts: [{ mountPath: /etc/rutile/certs, $patch: delete }]
            volumes: [{ name: certs, $patch: delete }]
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: { name: rutile-store }
      spec:
        template:
          metadata:
            annotations: { prometheus.io/scheme: http }
          spec:
            containers:
              - name: store
                env:
                  - { name: RUTILE_INSECURE, value: "1" }
                  - { name: RUTILE_CACERT, value: "" }
                  - { name: RUTILE_CERT, value: "" }
                  - { name: RUTILE_KEY, value: "" }
                volumeMounts: [{ mountPath: /etc/rutile/certs, $patch: delete }]
            volumes: [{ name: certs, $patch: delete }]
