#!/usr/bin/env bash
# image.sh BUILD IMAGE: makes the container image IMAGE of the programs in BUILD/bin. BASE is another image to start from.
set -euo pipefail
bin=$(realpath "$1")/bin
image=$2
cd "$(dirname "$0")/.."

die() {
  echo "image: $*" >&2
  exit 1
}
command -v docker >/dev/null || die "install Docker, or put another engine's client into PATH as docker"
docker info >/dev/null 2>&1 || die "no Docker engine answers: start it, or check that you may use it (docker info)"

programs=(kdb-kv kdb-meta kdb-proxy kdb-operator kdbctl kdb-backup)
rm -rf build/image/bin
mkdir -p build/image/bin
for program in "${programs[@]}"; do
  [ -x "$bin/$program" ] || die "$bin has no $program: run make build"
  strip -o "build/image/bin/$program" "$bin/$program"
done

# libraries: the files that the programs load, one a line.
libraries() {
  ldd "${programs[@]/#/$bin/}" | awk '$2 == "=>" {print $3}' | sort -u
}

# packages: those that the libraries are from. dpkg may know a file below /usr/lib as one below /lib, or the other way round.
packages() {
  local file found
  while read -r file; do
    found=$(dpkg-query --search "$file" "/usr$file" "${file#/usr}" 2>/dev/null | sed -n '1s/:.*//p') || true
    [ -n "$found" ] || die "no Debian package has $file"
    echo "$found"
  done < <(libraries) | sort -u
}

# kdb-backup needs the public CAs to reach S3 by HTTPS.
needed="$(packages | paste -sd ' ') ca-certificates"
# The classic builder prints all it does; a plain engine has no other.
DOCKER_BUILDKIT=0 docker build --tag "$image" ${BASE:+--build-arg "BASE=$BASE"} \
  --build-arg "LIBRARIES=$needed" --build-arg "VERSION=${image##*:}" \
  --build-arg "REVISION=$(git rev-parse HEAD 2>/dev/null || echo unknown)" . >build/image/log 2>&1 ||
  { cat build/image/log >&2; die "docker build failed"; }
docker image inspect --format '{{.Size}}' "$image" | awk -v image="$image" '{printf "image: %s, %.0f MB\n", image, $1 / 1e6}'
