#!/bin/bash
# debian.sh DIRECTORY: makes `root/` and `vmlinuz` there, from the packages of this machine's release
# of Debian. The cloud kernel has NVMe and ext4 built in, so it needs no initramfs and no udev.
set -euo pipefail
cd "$1"
source /etc/os-release
rm -rf root kernel linux-image-*.deb

kernel=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image/ { print $2 }')
apt-get download -qq "$kernel"
mkdir kernel
dpkg-deb --fsys-tarfile linux-image-*.deb | tar -x -C kernel --wildcards '*/vmlinuz-*' '*/fuse.ko*'

mmdebstrap --quiet --variant=essential --include=systemd-sysv,passwd,openssl,kmod,libstdc++6,libatomic1 \
  --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/locale/*' "$VERSION_CODENAME" root
find kernel -name 'fuse.ko*' -exec cp {} root/root/ \;
# Last, because it marks the directory as complete.
mv kernel/boot/vmlinuz-* vmlinuz
rm -r kernel linux-image-*.deb
