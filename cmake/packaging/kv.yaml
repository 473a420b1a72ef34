# Settings of kdb-kv. `kdb-kv --help` lists all.
data-dir: /var/lib/eraftkdb/kv

# Other machines reach it only at an address of this machine, or 0.0.0.0.
listen: 127.0.0.1:8088
admin-listen: 127.0.0.1:9088

# All meta servers.
meta: [127.0.0.1:8080]

# Mutual TLS between servers. `kdbctl certs issue` makes the files. Without it, only root and the user eraftkdb get in, and only
# on loopback. On a trusted network you can write `tls: off` instead, which admits everybody.
#tls-dir: /etc/eraftkdb/tls/kv
