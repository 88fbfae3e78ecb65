#!/bin/sh
# Makes the certificates of a deployment in ./certs. Running it again renews them, and keeps the
# authority. See docs/operate/deployment.md.
set -eu
usage() {
  echo "usage: certs.sh compose | kubernetes NAMESPACE | systemd HOST..." >&2 && exit 2
}
kind=${1:-}
case $kind:$# in compose:1 | kubernetes:2 | systemd:[2-9] | systemd:??*) shift ;; *) usage ;; esac

cli=$(dirname "$0")/../dist/cli/main.js
cert() { if [ -f "$cli" ]; then node "$cli" cert "$@"; else rutile cert "$@"; fi; }
node_cert() { cert node "$1" --host "$2,localhost,127.0.0.1" --replace; }

# A folder for a container, whose user is not this one. The mode of ./certs keeps other users out.
folder() {
  install -d -m 755 "certs/$1"
  install -m 644 certs/ca.pem "certs/$1.pem" "certs/$1-key.pem" "certs/$1"
}

# secret NAMESPACE NAME
secret() {
  yaml=$(kubectl create secret generic "rutile-$2" --namespace "$1" --dry-run=client -o yaml \
    --from-file=certs/ca.pem --from-file="certs/$2.pem" --from-file="certs/$2-key.pem")
  echo "$yaml" | kubectl apply --server-side -f -
}

if [ "$kind" = kubernetes ] && [ ! -f certs/ca.pem ]; then
  found=$(kubectl get secret rutile-node --namespace "$1" --ignore-not-found -o name)
  if [ -n "$found" ]; then
    echo "error: $1 has certificates of an authority that is not in ./certs: run this where it is" >&2
    exit 1
  fi
fi

install -d -m 700 certs
[ -f certs/ca.pem ] || cert ca
cert client admin --replace
case $kind in
  compose)
    node_cert node pd1,pd2,pd3,store1,store2,store3
    cert client prometheus --replace
    folder node
    folder prometheus
    ;;
  kubernetes)
    members=rutile-pd-0.rutile-pd,rutile-pd-1.rutile-pd,rutile-pd-2.rutile-pd
    names=$members,rutile-pd,rutile-store
    # A pod's resolver completes each shorter form of a name, so a client may use any of them.
    for domain in "$1" "$1.svc" "$1.svc.${CLUSTER_DOMAIN:-cluster.local}"; do
      names=$names,rutile-pd.$domain,*.rutile-pd.$domain,rutile-store.$domain,*.rutile-store.$domain
    done
    node_cert node "$names"
    secret "$1" node
    secret "$1" admin
    ;;
  systemd) for host; do node_cert "$host" "$host"; done ;;
esac
