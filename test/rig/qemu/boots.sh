#!/bin/bash
# boots.sh NAME: what root does in the guest during one boot. The host cuts the power when it ends.
set -euo pipefail
trap '[[ $? == 0 ]] || journalctl --boot --no-pager --lines 60' EXIT
check=/run/check
export NODE_COMPILE_CACHE=/var/cache/node npm_config_offline=true npm_config_{audit,fund,progress,update_notifier}=false
units=(rutile-pd rutile-store)

# Runs a block of the manual. disks.ts lists them.
manual() { source "$check/manual/$1.sh"; }

# The edits that the manual asks for, for a cluster of one machine.
editor() { sed -i 's/,node2=.*"/"/; s/, "node2:.*]/]/' "$@"; }

eventually() {
  for _ in {1..60}; do
    "$@" && return
    sleep 3
  done
  return 1
}

# Under emulation this is far cheaper than a start of Node.
connect() { openssl s_client -connect "node1:$1" -cert "$RUTILE_CERT" -key "$RUTILE_KEY" "${@:2}" 2>/dev/null; }

store_is_ready() { [[ $(printf 'GET /ready HTTP/1.0\r\n\r\n' | connect 20180 -quiet | head -n 1) == *" 200 "* ]]; }

# Whether the node at this port presents the certificate that was issued last.
presents_certificate() {
  local issued
  issued=$(openssl x509 -noout -fingerprint -in certs/node1.pem) || return
  [ "$(connect "$1" </dev/null | openssl x509 -noout -fingerprint)" = "$issued" ]
}

boot_install() {
  ln -s "$check/deploy" deploy
  cp "$check/old.tgz" rutile-VERSION.tgz
  manual install
  deploy/certs.sh systemd node1
  manual certificates
  manual master-key
  manual settings
  manual start
}

boot_upgrade() {
  eventually store_is_ready
  rutile ctl put before-upgrade unencrypted-value
  cp "$check/new.tgz" rutile-VERSION.tgz
  # may-stop never agrees on a cluster of one machine.
  systemctl stop "${units[@]}"
  manual upgrade
}

boot_traffic() {
  eventually store_is_ready
  rutile ctl feature-level --wait 1m
  deploy/certs.sh systemd node1
  if presents_certificate 2379; then false; fi
  manual certificates
  eventually presents_certificate 2379
  eventually presents_certificate 20160
  rutile ctl export export.jsonl
  node "$check/client.js" write
}

boot_verify() {
  # The services must start beside a backup mount that hangs: nothing serves this FUSE connection.
  systemctl stop "${units[@]}"
  insmod fuse.ko*
  mkdir -p /mnt/backups
  exec 7<>/dev/fuse
  mount -i -c -t fuse -o fd=7,rootmode=40000,user_id=0,group_id=0,allow_other hung /mnt/backups
  if timeout -s KILL 1 ls /mnt/backups; then false; else [[ $? == 137 ]]; fi
  systemctl start "${units[@]}"
  eventually store_is_ready

  node "$check/client.js" verify "$check/acknowledged"
  presents_certificate 20160
  [[ $(wc -l <export.jsonl) == 1 ]]
  if grep -rl --exclude=space_placeholder_file unencrypted-value /var/lib/rutile; then false; else [[ $? == 1 ]]; fi
  for unit in "${units[@]}"; do [[ $(journalctl --boot --quiet --identifier "$unit" | wc -l) -gt 0 ]]; done
}

mkdir "$check/node_modules"
ln -s /usr/local/lib/node_modules/rutile "$check/node_modules"
set -x
manual variables
"boot_$1"
