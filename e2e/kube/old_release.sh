#!/usr/bin/env bash
# old_release.sh COMMIT DIRECTORY IMAGE [BASE]: unpacks an earlier commit there, and builds its image unless Docker has it.
# With BASE, the image is BASE with the programs of `make previous-release`, if they run there. Those programs lack the operator.
set -euo pipefail
commit=$1 directory=$2 image=$3 base=${4:-}
root=$(cd "$(dirname "$0")/../.." && pwd)
if [ ! -d "$directory/charts" ]; then
  mkdir -p "$directory"
  git -C "$root" archive "$commit" | tar -x -C "$directory"
fi
if docker image inspect "$image" >/dev/null 2>&1; then exit 0; fi

if [ -n "$base" ] && [ "$(uname -s)" = Linux ]; then
  make -C "$root" previous-release
  context=$directory/build/layer
  install -D --strip -t "$context/bin" "$root/build/previous/$commit"/bin/*
  printf 'FROM %s\nCOPY bin/ /usr/local/bin/\n' "$base" >"$context/Dockerfile"
  docker build --tag "$image" "$context"
  if docker run --rm --network none --entrypoint kdb-kv "$image" --version; then exit 0; fi
  docker image rm "$image"
fi
make -C "$directory" image IMAGE="$image"
