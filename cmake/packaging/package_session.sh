#!/usr/bin/env bash
# Played by package_test.sh as root in a Debian that has the package: checks what was installed, starts each server as its
# unit would, makes a cluster of them, and uses it.
set -euo pipefail

units=/usr/lib/systemd/system

fail() {
  echo "package: $1" >&2
  tail -n 20 /var/log/kdb-*.log >&2 2>/dev/null || true
  exit 1
}

# setting UNIT NAME: its value in the unit.
setting() {
  sed -n "s/^$2=//p" "$units/$1.service"
}

# start NAME: runs the unit's command as its user, with its state directory and variables. Sets pid[NAME].
declare -A pid
start() {
  local name=$1 user state variables
  user=$(setting "$name" User)
  state=$(setting "$name" StateDirectory)
  [ -z "$state" ] || install --directory --owner="$user" --group="$user" "/var/lib/$state"
  variables=$(setting "$name" EnvironmentFile)
  setpriv --reuid="$user" --regid="$user" --clear-groups --no-new-privs \
    sh -c "set -a; . ${variables:-/dev/null}; exec $(setting "$name" ExecStart)" \
    >>"/var/log/$name.log" 2>&1 </dev/null &
  pid[$name]=$!
}

# stop NAME [CODE]: expects that exit code, or 0.
stop() {
  local code=0
  kill "${pid[$1]}"
  wait "${pid[$1]}" || code=$?
  [ "$code" -eq "${2:-0}" ] || fail "$1 ended with $code when it was stopped"
}

# await SECONDS COMMAND...: repeats it until it succeeds.
await() {
  local end=$((SECONDS + $1))
  shift
  until "$@" >/dev/null 2>&1; do
    [ "$SECONDS" -lt "$end" ] || fail "this did not succeed in time: $*"
    sleep 0.2
  done
}

# expect TEXT COMMAND...: its output is TEXT.
expect() {
  local want=$1 got
  shift
  got=$("$@" 2>&1) || true
  [ "$got" = "$want" ] || fail "$*: got '$got', not '$want'"
}

systemd-analyze verify --man=no "$units"/kdb-{meta,kv,proxy,archive,standby}.service || fail "systemd finds fault with the units"
[ -z "$(dpkg --verify eraftkdb)" ] || fail "installed files differ from the package's: $(dpkg --verify eraftkdb)"
! compgen -G '/etc/systemd/system/*.wants/kdb-*' >/dev/null || fail "the package enables its units"

start kdb-meta
start kdb-kv
start kdb-proxy
kdbctl=(kdbctl --meta 127.0.0.1:8080)
await 60 "${kdbctl[@]}" bootstrap 127.0.0.1:8080
"${kdbctl[@]}" shard join 1 127.0.0.1:8088
"${kdbctl[@]}" shard move 1 0-1023
await 60 redis-cli -e set greeting hello
expect hello redis-cli get greeting
# This RDB file has one string. Its version needs no checksum.
printf 'REDIS0003\0\3old\4data\377' >/tmp/dump.rdb
kdb-backup import /tmp/dump.rdb --to 127.0.0.1:6379 --replace
expect data redis-cli get old

# With a password and no other change, the machine's other users get neither the data nor a login.
install --owner=eraftkdb --mode=600 /dev/null /etc/eraftkdb/password
echo s3cret >/etc/eraftkdb/password
echo 'password-file: /etc/eraftkdb/password' >>/etc/eraftkdb/proxy.yaml
stop kdb-proxy
start kdb-proxy
await 60 env REDISCLI_AUTH=s3cret redis-cli -e get greeting
doors=(env CLIENT=6379 KV_API= META=8080 KV=8088 "HTTP=9079 9080 9088" DATA=/var/lib/eraftkdb PASSWORD=s3cret bash /var/tmp/doors.sh)
"${doors[@]}" owner || fail "the owner cannot use the cluster"
setpriv --reuid=65534 --regid=65534 --clear-groups "${doors[@]}" stranger || fail "a door is open"
sed -i '/^password-file:/d' /etc/eraftkdb/proxy.yaml
stop kdb-proxy
rm /etc/eraftkdb/password
start kdb-proxy
await 60 redis-cli -e get greeting

# The archive, as docs/backup.md sets it up. It takes its first backup by itself.
install --directory --owner=eraftkdb --group=eraftkdb /mnt/backups
sed -i 's/^#KDB_STORE=/KDB_STORE=/' /etc/eraftkdb/archive.env
start kdb-archive
await 60 kdb-backup export /tmp/archived.rdb --store /mnt/backups
grep -qa greeting /tmp/archived.rdb || fail "the archive lacks a key"
stop kdb-archive

# The proxy's settings let it start without meta.
for server in kdb-proxy kdb-kv kdb-meta; do stop "$server"; done
for server in kdb-kv kdb-proxy; do start "$server"; done
await 60 redis-cli -e get greeting
expect hello redis-cli get greeting
for server in kdb-proxy kdb-kv; do stop "$server"; done

# Empty servers become a standby of that archive. systemd must take neither a stop nor the promotion for a failure.
rm -r /var/lib/eraftkdb/{meta,kv}
sed -i 's/^#KDB_STORE=/KDB_STORE=/' /etc/eraftkdb/standby.env
for server in kdb-meta kdb-kv kdb-standby; do start "$server"; done
await 60 test -s /var/lib/eraftkdb/standby/kdb-standby/progress
stop kdb-standby "$(setting kdb-standby SuccessExitStatus)"
start kdb-standby
timeout 120 "${kdbctl[@]}" promote --drill
wait "${pid[kdb-standby]}" || fail "kdb-standby ended with $? after the promotion"
start kdb-proxy
await 60 redis-cli -e get greeting
expect hello redis-cli get greeting
for server in kdb-proxy kdb-kv kdb-meta; do stop "$server"; done

# TLS, as docs/linux.md sets it up.
kdbctl certs issue /root/certs
mkdir /etc/eraftkdb/tls
cp -r /root/certs/{meta,kv,proxy,clients} /etc/eraftkdb/tls
chown -R eraftkdb: /etc/eraftkdb/tls
sed -i -E 's/^#((client-)?tls-dir:)/\1/' /etc/eraftkdb/*.yaml
for server in kdb-meta kdb-kv kdb-proxy; do start "$server"; done
await 60 redis-cli --tls --cacert /root/certs/ca.crt -e get greeting
expect "ERR this port requires TLS" redis-cli get greeting
"${kdbctl[@]}" --tls-dir /root/certs/admin status
for server in kdb-proxy kdb-kv kdb-meta; do stop "$server"; done
rm -r /etc/eraftkdb/tls

dpkg --purge eraftkdb >/dev/null
[ -d /var/lib/eraftkdb/kv ] || fail "purging the package deletes data"
[ ! -e /etc/eraftkdb ] || fail "purging the package leaves its settings"
