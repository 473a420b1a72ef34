# Settings of kdb-proxy. `kdb-proxy --help` lists all.

# Redis clients connect here. Until you set password-file, clients of other machines are refused.
listen: 127.0.0.1:6379
admin-listen: 127.0.0.1:9079

# All meta servers.
meta: [127.0.0.1:8080]

# Some kv servers. With them, the proxy can start while meta is down.
kv: [127.0.0.1:8088]

# Mutual TLS between servers; set it before other machines can reach any. `kdbctl certs issue` makes the files.
#tls-dir: /etc/eraftkdb/tls/proxy

# TLS for Redis clients.
#client-tls-dir: /etc/eraftkdb/tls/clients
