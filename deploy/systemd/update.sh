#!/bin/sh
# update.sh NAME [PACKAGE]: restarts this machine's nodes once the cluster can do without them,
# after installing PACKAGE if it is given. NAME is the host in their advertised addresses.
# Run it as root, on one machine at a time. RUTILE_PD and the TLS variables of `rutile ctl` apply.
set -eu
name=${1:?usage: update.sh NAME [PACKAGE]}
[ $# -lt 2 ] || npm install --global "$2"
rutile ctl may-stop "$name" --wait 10m
systemctl restart rutile-pd rutile-store
