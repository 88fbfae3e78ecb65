#!/bin/sh
# Applies this directory, and replaces the pods: broken ones first, and each that runs only while
# the cluster can do without it. It changes nothing until the manifests, the image and the first
# pod have passed their checks, and can be run again after a failure.
# With --insecure it applies ../kubernetes-insecure, for a cluster without TLS.
# See docs/operate/deployment.md.
set -eu
fail() { echo "error: $*" >&2 && exit 1; }
case $* in
  "") directory=$(dirname "$0") ;;
  --insecure) directory=$(dirname "$0")/../kubernetes-insecure ;;
  *) echo "usage: update.sh [--insecure]" >&2 && exit 2 ;;
esac
pd=rutile-pd-0.rutile-pd:2379,rutile-pd-1.rutile-pd:2379,rutile-pd-2.rutile-pd:2379

# Runs in the new image: the pods may still have a release without may-stop.
rutile() {
  kubectl run rutile-may-stop --image="$image" --image-pull-policy=IfNotPresent \
    --override-type=strategic --overrides="$overrides" \
    --restart=Never --attach --rm --quiet --pod-running-timeout=5m -- "$@"
}
with_certificate='{"spec": {
  "securityContext": {"fsGroup": 1000},
  "volumes": [{"name": "certs", "secret": {"secretName": "rutile-admin", "defaultMode": 288}}],
  "containers": [{
    "name": "rutile-may-stop",
    "volumeMounts": [{"name": "certs", "mountPath": "/certs"}],
    "env": [
      {"name": "RUTILE_CACERT", "value": "/certs/ca.pem"},
      {"name": "RUTILE_CERT", "value": "/certs/admin.pem"},
      {"name": "RUTILE_KEY", "value": "/certs/admin-key.pem"}]}]}}'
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

# A node with TLS and one without it cannot reach each other. Members that are ready show what the
# cluster uses. Without any, one member of the wanted kind is enough.
check_tls() {
  members=$(kubectl get pods -l app=rutile-pd -o 'jsonpath={range .items[*]}{.status.conditions[?(@.type=="Ready")].status} {.spec.containers[0]}{"\n"}{end}')
  members=$(echo "$members" | grep '^True' || echo "$members")
  if echo "$member" | grep -Eq "$uses_tls"; then
    [ -z "$members" ] || echo "$members" | grep -Eq "$uses_tls" ||
      fail "the cluster runs without TLS, so nothing was changed: run update.sh --insecure, or see \"Turning TLS on\" in docs/operate/deployment.md"
    kubectl get secret rutile-node rutile-admin >/dev/null ||
      fail "the certificates are missing, so nothing was changed: run certs.sh kubernetes NAMESPACE"
    overrides=$with_certificate
  else
    [ -z "$members" ] || echo "$members" | grep -Evq "$uses_tls" ||
      fail "the cluster runs with TLS, so nothing was changed: run update.sh without --insecure"
    echo "$member" | grep -Eq 'RUTILE_INSECURE|--insecure' ||
      fail "the manifests have neither TLS nor RUTILE_INSECURE=1, so nothing was changed"
    overrides={}
  fi
}
uses_tls='(--client-urls=https:|"name":"SCHEME","value":"https")'

member=$(kubectl apply -k "$directory" --dry-run=server \
  -o 'jsonpath={.items[?(@.metadata.name=="rutile-pd")].spec.template.spec.containers[0]}')
image=$(echo "$member" | sed -E 's/.*"image":"([^"]*)".*/\1/')
check_tls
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
