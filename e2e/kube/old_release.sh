#!/usr/bin/env bash
# old_release.sh COMMIT DIRECTORY IMAGE: unpacks an earlier commit there, and builds its image unless Docker has it.
set -euo pipefail
commit=$1 directory=$2 image=$3
if [ ! -d "$directory/charts" ]; then
  mkdir -p "$directory"
  git -C "$(dirname "$0")/../.." archive "$commit" | tar -x -C "$directory"
fi
docker image inspect "$image" >/dev/null 2>&1 || make -C "$directory" image IMAGE="$image"
