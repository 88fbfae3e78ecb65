#!/bin/sh
# update.sh NAME [PACKAGE]: restarts this machine's nodes once the cluster can do without them, and
# installs PACKAGE while they are stopped. NAME is the host in their advertised addresses.
# Run it as root, on one machine at a time, and on broken machines first. RUTILE_PD and the TLS
# variables of `rutile ctl` apply.
set -eu
name=${1:?usage: update.sh NAME [PACKAGE]}
package=${2:-}

units= runs=
for unit in rutile-pd rutile-store; do
  systemctl cat "$unit" >/dev/null 2>&1 || continue
  units="$units $unit"
  [ "$(systemctl show --property=MainPID --value "$unit")" = 0 ] || runs=yes
done
[ -n "$units" ] || { echo "systemd has neither rutile-pd nor rutile-store" >&2 && exit 1; }

stage=$(mktemp -d)
stopped=
# After a failed installation npm has restored the old package, so the nodes start in any case.
trap 'rm -rf "$stage"; [ -z "$stopped" ] || systemctl start $units' EXIT
trap 'exit 130' HUP INT TERM

# A running node loads files from the installed package, so the checks use a copy of the new one.
if [ -n "$package" ]; then
  npm pack --loglevel=error --pack-destination "$stage" -- "$package" >/dev/null
  npm install --global --prefix "$stage" "$stage"/*.tgz
  # The temporary directory may be mounted with noexec.
  rutile() { node "$stage/bin/rutile" "$@"; }
  rutile --version
fi

# No quorum counts on nodes that are down, so their repair needs no consent.
[ -z "$runs" ] || rutile ctl may-stop "$name" --wait 10m

stopped=yes
systemctl stop $units
[ -z "$package" ] || npm install --global --prefer-offline "$stage"/*.tgz
