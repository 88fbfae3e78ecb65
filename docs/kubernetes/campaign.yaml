# A campaign on 16 machines: an indexed Job, each of whose pods takes every 16th seed for two hours.
#
#   docker build -t REGISTRY/rutile-sim -f docs/kubernetes/Dockerfile \
#     --build-arg COMMIT="$(git describe --always --dirty)" .
#   docker push REGISTRY/rutile-sim
#   kubectl apply -f docs/kubernetes/campaign.yaml
#   kubectl wait --for=condition=complete --timeout=3h job/rutile-campaign
#
# A pod that is evicted or dies is started again with the same index, takes its directory from the
# shared volume, and goes on from its last finished run. A failure that the campaign finds is no
# failure of the pod: the report tells it.
#
# Then, wherever the volume can be read (docs/simulate/campaigns.md):
#
#   npm run sim -- merge /campaigns/* --out merged
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: rutile-campaigns
spec:
  # Pods on several machines write to it, each into a directory of its own.
  accessModes: ["ReadWriteMany"]
  resources:
    requests:
      storage: 20Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  name: rutile-campaign
spec:
  completionMode: Indexed
  completions: 16 # the same number as SHARDS
  parallelism: 16
  backoffLimitPerIndex: 20
  podReplacementPolicy: Failed # never two pods of one index at once: they would share a directory
  activeDeadlineSeconds: 10800 # --hours, and an hour for evictions: then what is left of it ends
  template:
    spec:
      restartPolicy: Never
      # SIGTERM makes it write its report and leave.
      terminationGracePeriodSeconds: 30
      containers:
        - name: sim
          image: REGISTRY/rutile-sim # of one build: results of two are not merged
          env:
            - name: SHARDS
              value: "16"
            # Kubernetes sets JOB_COMPLETION_INDEX, from 0.
          command: ["/bin/sh", "-c"]
          args:
            - |
              trap 'kill -TERM $! || exit 143; stopped=1' TERM
              node dist/cli/main.js sim all --hours 2 --jobs 2 \
                --shard "$JOB_COMPLETION_INDEX/$SHARDS" --dir "/campaigns/$JOB_COMPLETION_INDEX" &
              sim=$!
              wait $sim; status=$?
              # A signal ends the first wait before the report is written.
              if [ -n "$stopped" ]; then wait $sim; exit 143; fi
              [ $status -le 1 ]
          resources:
            requests: { cpu: "2", memory: 2Gi }
            limits: { memory: 3Gi }
          volumeMounts:
            - { name: campaigns, mountPath: /campaigns }
      volumes:
        - name: campaigns
          persistentVolumeClaim: { claimName: rutile-campaigns }
