#!/bin/sh
# Applies this directory, and replaces the pods: broken ones first, and each that runs only while
# the cluster can do without it. It changes nothing until the manifests, the image and the first
# pod have passed their checks, and can be run again after a failure.
# See docs/operate/deployment.md.
set -eu
directory=$(dirname "$0")
pd=rutile-pd-0.rutile-pd:2379,rutile-pd-1.rutile-pd:2379,rutile-pd-2.rutile-pd:2379

# Runs in the new image: the pods may still have a release without may-stop.
# With TLS, that pod needs a client certificate too: mount one with --overrides.
rutile() {
  kubectl run rutile-may-stop --image="$image" --image-pull-policy=IfNotPresent \
    --restart=Never --attach --rm --quiet --pod-running-timeout=5m -- "$@"
}
may_stop() { rutile ctl may-stop "$1" --pd "$pd" --wait 10m; }

# Sets $stopped to the pods whose node has not started, and $running to the others, with those that
# are not ready first. A pod that is being deleted needs no replacement.
list_pods() {
  pods=$(kubectl get pods -l 'app in (rutile-pd, rutile-store)' -o 'jsonpath={range .items[*]}{.metadata.name},{.status.containerStatuses[*].started},{.status.conditions[?(@.type=="Ready")].status},{.metadata.deletionTimestamp}{"\n"}{end}')
  stopped=$(names '$2 !~ /true/')
  running=$(names '$2 ~ /true/ && $3 != "True"' && names '$2 ~ /true/ && $3 == "True"')
}
names() { echo "$pods" | awk -F, "NF && \$4 == \"\" && $1 { print \$1 }"; }

await_ready() {
  deadline=$(($(date +%s) + 1800))
  # kubectl wait fails at once until the new pod exists.
  until kubectl wait --for=condition=Ready "pod/$1"; do
    if [ "$(date +%s)" -ge "$deadline" ]; then
      echo "$1 is not ready after 30 minutes: see kubectl describe pod $1, and run this again" >&2
      exit 1
    fi
    sleep 1
  done
}

image=$(kubectl apply -k "$directory" --dry-run=server \
  -o 'jsonpath={.items[?(@.metadata.name=="rutile-pd")].spec.template.spec.containers[0].image}')
# An interrupted run leaves this pod behind.
kubectl delete pod rutile-may-stop --ignore-not-found
list_pods
first=$(echo "$running" | head -n 1)
if [ -z "$stopped" ] && [ -n "$first" ]; then may_stop "$first"; else rutile --version; fi

kubectl apply -k "$directory"
# Until the controller has seen the change, it would create pods from the old template.
for set in statefulset/rutile-pd statefulset/rutile-store; do
  generation=$(kubectl get "$set" -o 'jsonpath={.metadata.generation}')
  kubectl wait "--for=jsonpath={.status.observedGeneration}=$generation" "$set"
done

list_pods
# No quorum counts on these pods, and one may need the others to become ready.
[ -z "$stopped" ] || kubectl delete pod $stopped
for pod in $stopped; do await_ready "$pod"; done
for pod in $running; do
  may_stop "$pod"
  kubectl delete pod "$pod"
  await_ready "$pod"
done
