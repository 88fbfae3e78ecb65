#!/bin/sh
# update.sh NAME [PACKAGE]: restarts this machine's nodes once the cluster can do without them, and
# installs PACKAGE while they are stopped. NAME is the host in their advertised addresses.
# Status 0 means that the nodes serve, with the release of PACKAGE or else the installed one.
#
# Run it as root, on one machine at a time, and on broken machines first. RUTILE_PD and the TLS
# variables of `rutile ctl` apply. RUTILE_READY_SECONDS (600) limits the wait after the start.
# RUTILE_CHECK_UNITS=no skips the checks of the units, which run outside systemd's sandbox.
set -euf
# The services' user must be able to read the package.
umask 022
PATH=$PATH:/usr/sbin:/sbin

fail() { echo "error: $*" >&2 && exit 1; }
usage() { echo "usage: update.sh NAME [PACKAGE]: $*" >&2 && exit 2; }
property() { systemctl show --property="$2" --value "$1"; }

name=${1:-}
package=${2:-}
ready_seconds=${RUTILE_READY_SECONDS:-600}
[ -n "$name" ] || usage "name this machine"
[ $# -le 2 ] || { shift && usage "give one package, not $*"; }
case $ready_seconds in *[!0-9]* | 0?*) usage "RUTILE_READY_SECONDS must be a whole number" ;; esac

# Prints the unit's command. A drop-in file comes later in the output, and overrides it.
command_of() {
  systemctl cat "$1" | sed -e :a -e '/\\$/{N;s/\\\n/ /;ba' -e '}' | sed -n 's/^ExecStart=//p' | tail -n 1
}

# check_program UNIT PROGRAM: fails if the unit runs another installation than the one npm replaces.
check_program() {
  case $(property "$1" Environment)$(property "$1" EnvironmentFiles) in *PATH=* | *ignore_errors*) return ;; esac
  search=$(systemctl show-environment | sed -n 's/^PATH=//p')
  found=$(PATH=${search:-$PATH} && unset -f rutile && command -v "$2") || return 0
  case $(readlink -f "$found") in
    "$(readlink -f "$modules/rutile")"/*) ;;
    */node_modules/rutile/*) fail "$1 runs $found, but npm installs into $modules: set npm_config_prefix" ;;
  esac
}

# as_service UNIT COMMAND...: runs the command in the unit's directory, as its user.
as_service() (
  unit=$1 && shift
  directory=$(property "$unit" WorkingDirectory)
  case $directory in /*) cd "$directory" ;; *) cd / ;; esac
  user=$(property "$unit" User)
  [ -n "$user" ] || exec "$@"
  groups=
  for group in $(id -Gn "$user") $(property "$unit" Group) $(property "$unit" SupplementaryGroups); do
    groups="$groups -G $group"
  done
  exec runuser -u "$(id -un "$user")" $groups -- "$@"
)

# Prints the unit's value of RUTILE_INSECURE. As in systemd, its files override Environment=.
insecure_of() {
  {
    property "$1" Environment | tr ' ' '\n'
    property "$1" EnvironmentFiles | sed 's/ (ignore_errors=.*//' |
      while read -r file; do [ ! -f "$file" ] || { cat "$file" && echo; }; done
  } | tr -d "\"' \t\r" | sed -n 's/^RUTILE_INSECURE=//p' | tail -n 1
}

# check_tls UNIT COMMAND...: a node with TLS and one without it cannot reach each other. The unit
# must agree with `rutile ctl`, and may-stop then shows that the running cluster does too.
check_tls() {
  unit=$1 && shift
  config=$(echo "$*" | sed -nE 's/.* (--config|-C)[= ]([^ ]+).*/\2/p')
  settings=$([ -z "$config" ] || as_service "$unit" cat "$config") || return 0
  if printf '%s\n' "$* " "$settings" | grep -Eq -e ' --cert[= ][^ -]' -e "^[^#]*cert-path *= *[\"'][^\"']"; then
    [ -n "${RUTILE_CACERT:-}" ] ||
      fail "$unit has TLS, but RUTILE_CACERT is not set, so nothing was changed. If the cluster runs without TLS, keep its old configuration: see \"Without TLS\" in docs/operate/deployment.md"
  elif [ -n "${RUTILE_CACERT:-}" ]; then
    fail "$unit has no TLS, but RUTILE_CACERT is set, so nothing was changed. All nodes must use TLS, or none"
  fi
}

# Lets the release that will run check the unit's flags, configuration, certificates and keys.
check_unit() {
  unit=$1
  line=$(command_of "$unit")
  set -- ${line#/usr/bin/env }
  case $line in *[\$%\"\'\\]*) set -- ;; esac
  case "${1:-} ${2:-}" in
    *"rutile pd-server" | *"rutile tikv-server") ;;
    *) echo "warning: $unit is not checked: its ExecStart= is not a plain rutile command" >&2 && return ;;
  esac
  check_tls "$unit" "$@"
  if [ -n "$package" ]; then
    check_program "$unit" "$1"
    shift && set -- node "$stage/bin/rutile" "$@"
  fi
  as_service "$unit" env RUTILE_INSECURE="$(insecure_of "$unit")" "$@" --config-check ||
    fail "$unit would not start, so nothing was changed. A cluster without TLS needs the drop-in file insecure.conf. RUTILE_CHECK_UNITS=no skips this check"
}

processes() { for unit in $units; do property "$unit" MainPID; done; }

# restarted KIND: prints the addresses of the nodes in the answer that started with the services.
restarted() {
  echo "$answer" | tail -n 1 | tr ';' '\n' | sed -nE "s/^ ($1) .* at (.*) since (.*)/\3 \2/p" |
    while read -r time address; do [ "$(date -d "$time" +%s)" -lt "$since" ] || echo "$address"; done
}

# Whether the answer has a node of each service. If not, the next probe asks for their whole host:
# NAME may name only one of them, and a new node may not have registered yet. The member and the
# stores may also advertise different hosts, so the probes after that include all local addresses.
covers_units() {
  address=$(restarted 'member|store' | sed -n 1p)
  [ -n "$address" ] || fail "the services were restarted, but the nodes of $name were not: name this machine"
  for unit in $units; do
    case $unit in rutile-pd) kind=member ;; *) kind=store ;; esac
    [ -z "$(restarted $kind)" ] || continue
    answer="$host has no $kind that $unit has started"
    advertised=$(echo "${address%:*}" | tr -d '[]')
    [ "$host" != "$advertised" ] || scope=--local
    host=$advertised
    return 1
  done
}

# `systemctl start` returns before the program has run.
await_nodes() {
  started=$(processes)
  deadline=$(($(date +%s) + ready_seconds))
  fallback=
  while :; do
    answer=$(rutile ctl ${fallback:-serving $host $scope --wait 10s} 2>&1) && status=0 || status=$?
    if [ "$(processes)" != "$started" ] || echo "$started" | grep -qx 0; then
      fail "a service has ended after its start: see journalctl -u rutile-pd -u rutile-store"
    fi
    case $status:$answer in
      0:*) if [ -n "$fallback" ] || covers_units; then return; fi ;;
      *"unknown command 'serving'"*)
        echo "releases up to 0.9.0 cannot check one machine: waiting until the whole cluster is healthy" >&2
        fallback=health && continue ;;
      [24]:*) fail "the services were started, but cannot be checked: $answer" ;;
    esac
    [ "$(date +%s)" -lt "$deadline" ] || fail "the services run, but after $ready_seconds s: $answer"
    echo "$answer" | tail -n 1 >&2
    sleep 1
  done
}

units= runs= scope= host=$name
enabled=$(for unit in rutile-pd rutile-store; do property "$unit" UnitFileState; done | grep -x enabled) || true
for unit in rutile-pd rutile-store; do
  systemctl cat "$unit" >/dev/null 2>&1 || continue
  if [ "$(property "$unit" MainPID)" != 0 ]; then
    runs=yes
  elif [ -n "$enabled" ] && property "$unit" UnitFileState | grep -qx 'disabled\|masked'; then
    # Both units are installed, but this machine uses only the other.
    echo "$unit is disabled, and stays stopped" >&2 && continue
  fi
  units="$units $unit"
done
[ -n "$units" ] || fail "systemd has neither rutile-pd nor rutile-store"

# Not in TMPDIR, which may be private to root.
stage=$(mktemp -d -p /tmp)
chmod 755 "$stage"
stopped=
# After a failed installation npm has restored the old package, so the nodes start in any case.
trap 'rm -rf "$stage"; [ -z "$stopped" ] || systemctl start $units' EXIT
trap 'exit 130' HUP INT TERM

# A running node loads files from the installed package, so the checks use a copy of the new one.
if [ -n "$package" ]; then
  npm pack --loglevel=error --pack-destination "$stage" -- "$package" >/dev/null
  package=$(find "$stage" -name '*.tgz')
  npm install --global --prefix "$stage" "$package"
  modules=$(npm root --global)
  # The temporary directory may be mounted with noexec.
  rutile() { node "$stage/bin/rutile" "$@"; }
fi
release=$(rutile --version)
echo "updating $name to $release"
[ "${RUTILE_CHECK_UNITS:-}" = no ] || for unit in $units; do check_unit "$unit"; done

# No quorum counts on nodes that are down, so their repair needs no consent.
[ -z "$runs" ] || rutile ctl may-stop "$name" --wait 10m

stopped=yes
systemctl stop $units
if [ -n "$package" ]; then
  npm install --global --prefer-offline "$package"
  # npm syncs nothing. A plain `sync` would also wait for a mount that hangs.
  sync --file-system "$modules"
fi
stopped=
since=$(date +%s)
systemctl start $units
await_nodes
echo "$host serves with $release"
