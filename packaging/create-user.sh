getent group ottla >/dev/null || groupadd --system ottla
getent passwd ottla >/dev/null ||
    useradd --system --gid ottla --home-dir /var/lib/ottla --no-create-home --shell /usr/sbin/nologin ottla
# The package does not own the data directory, so no removal touches it.
[ -d /var/lib/ottla ] || install -d -o ottla -g ottla -m 0750 /var/lib/ottla
