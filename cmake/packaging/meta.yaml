# Settings of kdb-meta. `kdb-meta --help` lists all.
data-dir: /var/lib/eraftkdb/meta

# Other machines reach it only at an address of this machine, or 0.0.0.0.
listen: 127.0.0.1:8080
admin-listen: 127.0.0.1:9080

# Mutual TLS between servers. `kdbctl certs issue` makes the files. Without it, only root and the user eraftkdb get in, and only
# on loopback. On a trusted network you can write `tls: off` instead, which admits everybody.
#tls-dir: /etc/eraftkdb/tls/meta
