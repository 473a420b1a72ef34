# Settings of kdb-meta. `kdb-meta --help` lists all.
data-dir: /var/lib/eraftkdb/meta

# Other machines reach it only at an address of this machine, or 0.0.0.0.
listen: 127.0.0.1:8080
admin-listen: 127.0.0.1:9080

# Mutual TLS between servers; set it before other machines can reach any. `kdbctl certs issue` makes the files.
#tls-dir: /etc/eraftkdb/tls/meta
