#!/bin/sh
# Applies this directory, and replaces the pods one by one, each only while the cluster can do
# without it. It can be run again after a failure. See docs/operate/deployment.md.
set -eu
kubectl apply -k "$(dirname "$0")"
# The check runs in the new image: the pods may still have a release without it.
image=$(kubectl get statefulset rutile-pd -o 'jsonpath={.spec.template.spec.containers[0].image}')
pods=$(kubectl get pods -l 'app in (rutile-pd, rutile-store)' -o 'jsonpath={.items[*].metadata.name}')
# With TLS, that pod needs a client certificate too: mount one with --overrides.
pd=rutile-pd-0.rutile-pd:2379,rutile-pd-1.rutile-pd:2379,rutile-pd-2.rutile-pd:2379
for pod in $pods; do
  kubectl run rutile-may-stop --image="$image" --image-pull-policy=IfNotPresent \
    --restart=Never --attach --rm --quiet -- ctl may-stop "$pod" --pd "$pd" --wait 10m
  kubectl delete pod "$pod"
  until kubectl wait --for=condition=Ready "pod/$pod"; do sleep 5; done
done
