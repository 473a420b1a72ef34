#!/usr/bin/env bash
# image_test.sh IMAGE: runs the image as docs/linux.md says, and checks what it promises. Needs redis-cli.
set -euo pipefail
image=$1
name=kdb-image-test-$$-$RANDOM
port=
command -v redis-cli >/dev/null || { echo "image test: redis-cli is missing: install the package redis-tools" >&2; exit 1; }

clean_up() {
  local status=$?
  [ "$status" -eq 0 ] || docker logs --tail 40 "$name" >&2 || true
  docker rm --force --volumes "$name" "$name-second" >/dev/null 2>&1 || true
  docker volume rm --force "$name" "$name"-{user,other,wrong,dump} >/dev/null
  exit "$status"
}
trap clean_up EXIT
trap 'exit 143' INT TERM

# expect WHAT FOUND PATTERN
expect() {
  # shellcheck disable=SC2053  # it is a pattern
  [[ $2 == $3 ]] || { echo "image test: $1: got '$2', not '$3'" >&2; exit 1; }
}

# eventually WHAT PATTERN COMMAND...: repeats the command for up to 30 s, until its output matches.
eventually() {
  local what=$1 pattern=$2 found deadline=$((SECONDS + 30))
  shift 2
  # shellcheck disable=SC2053  # it is a pattern
  until found=$("$@" 2>&1) && [[ $found == $pattern ]] || ((SECONDS > deadline)); do sleep 0.1; done
  expect "$what" "$found" "$pattern"
}

redis() { timeout 10 redis-cli -p "$port" "$@"; }
state() { docker inspect --format "{{.State.$1}}" "${2:-$name}"; }

# start ARGUMENTS...: replaces the container. The arguments are those of `docker run`, with the image.
start() {
  docker rm --force --volumes "$name" >/dev/null 2>&1 || true
  docker run --detach --pull never --name "$name" --publish 127.0.0.1::6379 "$@" >/dev/null
  eventually "the start" '*Ready to accept connections*' docker logs "$name"
  port=$(docker port "$name" 6379 | sed 's/.*://')
}

# doors ROLE OPTIONS...: the options are those of `docker exec`.
doors() {
  docker exec --interactive "${@:2}" "$name" env CLIENT=6379 KV_API=12316 META=12326 KV=12336 "HTTP=12306 12346 12356 12366" \
    DATA=/data PASSWORD=s3cret bash -s "$1" <"$(dirname "$0")/../../e2e/features/doors.sh"
}

# refusal ARGUMENTS...: prints the output of a container that must end by itself.
refusal() {
  docker rm --force --volumes "$name-second" >/dev/null 2>&1 || true
  timeout 20 docker run --name "$name-second" "$@" 2>&1 || true
}

echo "image test: a session, health, and a second container on the volume"
start --volume "$name:/data" --hostname first "$image"
expect "SET" "$(redis set greeting hello)" OK
expect "standard output" "$(docker logs "$name" 2>/dev/null)" '*no password*'
expect "kdbctl in the container" "$(docker exec "$name" kdbctl get greeting)" hello
expect "the second container" "$(refusal --volume "$name:/data" "$image")" '*/data is in use*'
eventually "health" healthy state Health.Status
expect "the keys after health checks" "$(redis dbsize)" 1
docker exec "$name" kdb-backup create --meta 127.0.0.1:12326 --store /data/backups >/dev/null

echo "image test: a kill, then another host name, a password and arguments of redis-server"
expect "the last write" "$(redis incr counter)" 1
docker kill "$name" >/dev/null
start --volume "$name:/data" --hostname second "$image" redis-server --appendonly yes --requirepass s3cret
expect "without the password" "$(redis get greeting)" 'NOAUTH*'
expect "after the kill" "$(REDISCLI_AUTH=s3cret redis mget greeting counter)" $'hello\n1'
expect "health with a password" "$(docker exec "$name" kdbctl health)" healthy
shown=$(docker logs "$name" 2>&1 && docker top "$name")
expect "the password in logs and arguments" "$(grep -c s3cret <<<"$shown" || true)" 0
doors owner
doors stranger --user 4321:4321
docker stop "$name" >/dev/null
expect "the exit code after a stop" "$(state ExitCode)" 0

echo "image test: another user, a read-only root and 128 MiB"
start --volume "$name-user:/data" --user 1234 --read-only --cap-drop ALL --memory 128m "$image" --save ""
expect "SET as another user" "$(redis set greeting hello)" OK
expect "the log" "$(docker logs "$name")" '*with 128 MiB of memory*'

echo "image test: the volume and the variables of Bitnami's image"
bitnami=(--volume "$name-other:/bitnami/redis/data" --env REDIS_PASSWORD=s3cret --env REDIS_DISABLE_COMMANDS=FLUSHALL "$image")
start "${bitnami[@]}"
expect "without the password" "$(redis set job 1)" 'NOAUTH*'
expect "with the password" "$(REDISCLI_AUTH=s3cret redis set job 1)" OK
start "${bitnami[@]}"
expect "in a new container" "$(REDISCLI_AUTH=s3cret redis get job)" 1
expect "health on that volume" "$(docker exec "$name" kdbctl health)" healthy
expect "a disabled command" "$(REDISCLI_AUTH=s3cret redis flushall)" 'NOPERM*'

echo "image test: what would lose data or leave the port open"
expect "a volume at a wrong path" "$(refusal --volume "$name-wrong:/redis" "$image")" '*pass --dir /redis;*'
expect "a directory beside the volume" "$(refusal --volume "$name-wrong:/data" "$image" --dir /var/lib/redis)" '*pass --dir /data;*'
expect "the refusal" "$(refusal --env REDIS_PASS=s3cret "$image")" '*set KDB_PASSWORD'

expect "a server for the network" "$(refusal "$image" kdb-meta --data-dir /data --listen :8080)" '*tls: off*'
start "$image" redis-server --protected-mode yes
expect "protected mode" "$(redis ping)" 'DENIED*'

echo "image test: a dump of Redis in the volume"
docker rm --force --volumes "$name" >/dev/null
docker run --rm --interactive --volume "$name-dump:/data" "$image" sh -c 'cat >/data/dump.rdb' <"$(dirname "$0")/../../pkg/rdb/testdata/redis-7.4.rdb"
start --volume "$name-dump:/data" --memory 128m "$image"
expect "the imported keys" "$(redis dbsize)" '[1-9]*'

echo "image test: a shell, redis-cli and redis.conf, also under Valkey's names"
# shellcheck disable=SC2016  # the container's shell expands these
start --env SECRET=s3cret --health-cmd '[ "$(VALKEYCLI_AUTH=$SECRET valkey-cli ping)" = PONG ]' --health-interval 200ms "$image" \
  sh -c 'printf "dir ./\nrequirepass %s\n" "$SECRET" >/tmp/valkey.conf && valkey-server /tmp/valkey.conf --notify-keyspace-events Ex'
eventually "a health check in a shell" healthy state Health.Status
expect "key events" "$(docker exec --env REDISCLI_AUTH=s3cret "$name" redis-cli config get notify-keyspace-events)" '*xE'
expect "the image's own check" "$(docker exec "$name" bash -c 'kdbctl health')" healthy

echo "image test: the other programs"
for program in kdb-kv kdb-meta kdb-proxy kdb-operator kdb-backup kdbctl; do
  expect "$program --help" "$(docker run --rm "$image" "$program" --help)" "*Usage: $program*"
done
docker rm --force --volumes "$name-second" >/dev/null
docker run --detach --name "$name-second" --health-interval 200ms "$image" kdb-meta --data-dir /data >/dev/null
eventually "the health of another program" healthy state Health.Status "$name-second"
echo "image test: ok"
