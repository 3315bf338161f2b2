#!/bin/sh
# boot.sh ROOT NAME COMMAND...: makes ROOT the root of the new namespaces that this runs in, and runs COMMAND as PID 1.
set -eu
root=$1
echo "$2" >/proc/sys/kernel/hostname
shift 2
mount --bind "$root" "$root"
cd "$root"
mount -t proc proc proc
# The kernel's settings are those of the host, so nothing in here may change them.
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t tmpfs -o mode=755 tmpfs dev
for device in null zero full random urandom tty; do
    : >"dev/$device"
    mount --bind "/dev/$device" "dev/$device"
done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
[ "$1" != /lib/systemd/systemd ] || mount -t cgroup2 cgroup2 sys/fs/cgroup
pivot_root . mnt
umount -l /mnt
exec env -i container=ottla PATH=/usr/sbin:/usr/bin:/sbin:/bin "$@"
