#!/usr/bin/env bash
# doors.sh owner|stranger: tries each row of the table in docs/security.md on a running installation, which has its network to itself.
# Run it as the servers' user or root, and then as another user. It is a shell script because the image has no Python.
#
#   CLIENT, KV_API   the proxy's ports; KV_API may be empty
#   META, KV, HTTP   lists of ports: meta servers, kv servers, and probes and metrics
#   DATA             the directory above all data directories
#   PASSWORD         empty if the installation has none
set -euo pipefail
role=$1
key=doors-secret-key value=doors-secret-value
unset KDB_PASSWORD REDISCLI_AUTH

# expect WHAT FOUND PATTERN
expect() {
  # shellcheck disable=SC2053  # it is a pattern
  [[ $2 == $3 ]] || { echo "doors, as the $role: $1: got '$2', not '$3'" >&2; exit 1; }
}

redis() { timeout 20 redis-cli -p "$CLIENT" "$@" 2>&1 || true; }
logged_in() { if [ -n "$PASSWORD" ]; then REDISCLI_AUTH=$PASSWORD KDB_PASSWORD=$PASSWORD "$@"; else "$@"; fi; }
ctl() { kdbctl --meta "127.0.0.1:${META%% *}" "$@" 2>&1 || true; }
files_with_the_value() { grep -rls "$value" "$DATA" || true; }

listening_ports() {
  local address state
  { cat /proc/net/tcp /proc/net/tcp6 2>/dev/null || true; } | while read -r _ address _ state _; do
    [ "$state" != 0A ] || echo $((16#${address#*:}))
  done | sort -nu
}

# answer PORT BYTES MOST: prints up to MOST bytes of the reply.
answer() (
  exec 3<>"/dev/tcp/127.0.0.1/$1"
  printf '%b' "$2" >&3
  timeout 20 head -c "$3" <&3 2>/dev/null || true
)

client_ports() {
  local anonymous=$value
  [ -z "$PASSWORD" ] || anonymous='NOAUTH*'
  expect "GET without a password" "$(redis get $key)" "$anonymous"
  expect "GET after a login" "$(logged_in redis get $key)" $value
  [ -n "$KV_API" ] || return 0
  [ -z "$PASSWORD" ] || anonymous='*no valid password*'
  expect "the KV API without a password" "$(ctl --proxy "127.0.0.1:$KV_API" get $key)" "$anonymous"
  expect "the KV API with a login" "$(logged_in ctl --proxy "127.0.0.1:$KV_API" get $key)" $value
}

# server_ports COUNT: gRPC sends its settings to a caller that it admits.
server_ports() {
  local port
  for port in $META $KV; do
    expect "the bytes from port $port" "$(($(answer "$port" 'PRI * HTTP/2.0' 9 | wc -c)))" "$1"
  done
}

http_ports() {
  local port page
  for port in $HTTP; do
    page=$(answer "$port" 'GET /metrics HTTP/1.0\r\n\r\n' 10000000)
    expect "the metrics at port $port" "${page:0:12}" 'HTTP/1.? 200'
    expect "secrets at port $port" "$(grep -cF -e $key -e $value -e "${PASSWORD:-$value}" <<<"$page" || true)" 0
  done
}

owner() {
  # shellcheck disable=SC2086  # they are lists
  expect "the open ports" "$(listening_ports)" "$(printf '%s\n' $CLIENT $KV_API $META $KV $HTTP | sort -nu)"
  expect SET "$(logged_in redis set $key $value)" OK
  server_ports 9
  expect "kdbctl status" "$(ctl status)" '*leader*'
  expect "the files with the value" "$(files_with_the_value)" "$DATA/*"
}

stranger() {
  client_ports
  server_ports 0
  expect "a new login" "$(ctl --timeout 1 user set guest 'on >guest ~* +@all')" '*only root and its own user*'
  expect "that login" "$(redis auth guest guest)" 'WRONGPASS*'
  http_ports
  # Otherwise a parent directory would hide the servers' own modes.
  expect "the way to the data" "$(test -x "$(dirname "$DATA")" && echo open)" open
  expect "the files with the value" "$(files_with_the_value)" ''
}

case $role in
  owner) owner </dev/null ;;
  stranger) stranger </dev/null ;;
  *) expect "the role" "$role" 'owner or stranger' ;;
esac
