#!/bin/sh
# Boots a systemd that runs a single unit. Run this script only in new mount, PID and cgroup
# namespaces. The directories that systemd modifies are mounted in memory, so the host is unchanged.
#
# Usage: boot_systemd.sh UNIT_FILE PROGRAM_DIRECTORY OUTPUT_DIRECTORY
set -eu

unit="$1" programs="$2" output="$3"

mount --make-rprivate /
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /var/lib
mkdir /run/etc /run/work
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work overlay /etc
mount --bind "$programs" /usr/local/bin

mount -t tmpfs tmpfs /etc/systemd/system
cp "$unit" /etc/systemd/system/zs3.service
mkdir /etc/systemd/system/zs3.service.d
cat >/etc/systemd/system/zs3.service.d/check.conf <<END
[Unit]
DefaultDependencies=no
[Service]
StandardOutput=file:$output/out
StandardError=file:$output/err
END
cat >/etc/systemd/system/check.target <<END
[Unit]
Wants=zs3.service
END

mkdir -p /etc/zs3
cat >/etc/zs3/zs3.env <<END
MINIO_ROOT_USER=$MINIO_ROOT_USER
MINIO_ROOT_PASSWORD=$MINIO_ROOT_PASSWORD
ZS3_HOST=127.0.0.1
ZS3_PORT=$ZS3_PORT
ZS3_BUCKETS=$ZS3_BUCKETS
END

# If the check supplies the TLS drop-in, follows the installation steps in zs3-tls.conf.
if [ -f "$output/tls.conf" ]; then
	cp "$output/tls.conf" /etc/systemd/system/zs3.service.d/
	groupadd --system zs3-tls
	install -d -m 0750 -g zs3-tls /etc/zs3/tls
	install -m 0640 -g zs3-tls "$output/cert.pem" "$output/key.pem" /etc/zs3/tls/
fi

umount --lazy /sys/fs/cgroup
mount -t cgroup2 cgroup2 /sys/fs/cgroup
# Concurrent systemds would otherwise share the service's cgroup, and kill each other's processes.
mkdir -p "/sys/fs/cgroup/${output##*/}"
echo 0 >"/sys/fs/cgroup/${output##*/}/cgroup.procs"
exec unshare --cgroup sh -ec '
	umount --lazy /sys/fs/cgroup
	mount -t cgroup2 cgroup2 /sys/fs/cgroup
	exec env container=zs3 /lib/systemd/systemd --system --unit=check.target --log-target=null --show-status=0
'
