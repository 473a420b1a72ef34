#!/usr/bin/env bash
# lint.sh BUILD [JOBS]: clang-format, shellcheck, pyflakes, the layering table, the feature floor and clang-tidy. Prints what is wrong; changes nothing.
# BUILD was configured with preset lint and has the generated sources and tidy_scope. clang-tidy comes last: it takes the longest.
#
# SINCE=REVISION checks only files that changed after it, and these by mypy, gofmt and go vet, too. clang-tidy then runs in its
# fast form (tidy.py --fast), and fails if files are left after LINT_SECONDS. TIDY=fast, full or skip chooses otherwise.
set -euo pipefail
build=$(realpath "$1")
jobs=${2:-$(nproc)}
since=${SINCE:-}
cd "$(dirname "$0")/../.."

# Python sources newer than this commit have type annotations; tests and what is in e2e need none.
typed_since=dcb8fe4

# The files that differ from the revision in more than their own path and the paths that they include.
edited() {
  git -c core.quotePath=false diff --find-renames --unified=0 "$since" | awk '
    /^diff --git / { file = ""; in_hunks = 0; next }
    !in_hunks && /^\+\+\+ b\// { file = substr($0, 7); sub(/\t$/, "", file) }
    /^@@/ { in_hunks = 1; next }
    in_hunks && file != "" && !/^[-+](#include "|$)/ { print file; file = "" }'
}

changed() {
  git ls-files --others --exclude-standard
  edited
}

# new_python FILE...: those that typed_since does not have. Nothing where the history does not reach back so far.
new_python() {
  git rev-parse --quiet --verify "$typed_since^{commit}" >/dev/null || return 0
  local file
  while read -r file; do
    # That commit has all scripts in one folder.
    if [[ $file == scripts/* ]] && git cat-file -e "$typed_since:scripts/${file##*/}" 2>/dev/null; then continue; fi
    echo "$file"
  done < <(git diff --find-renames --diff-filter=A --name-only "$typed_since" -- "$@" | grep -vE '^e2e/|_test\.py$')
}

# types FILE...: folder by folder, for sources import their neighbours by name alone.
types() {
  local folder status=0
  while read -r folder; do
    (cd "$folder" && printf '%s\n' "$@" | sed -n "s|^$folder/\([^/]*\)$|\1|p" |
      xargs mypy --disallow-untyped-defs --follow-imports=silent --ignore-missing-imports --cache-dir="$build/mypy") || status=1
  done < <(dirname "$@" | sort -u)
  return "$status"
}

go_format() {
  local wrong
  wrong=$(gofmt -l "$@") && [ -z "$wrong" ] && return 0
  echo "gofmt would change: $wrong"
  return 1
}

# go_vet FILE...: the modules that they belong to.
go_vet() {
  local file module status=0
  while read -r module; do
    (cd "$module" && go vet -mod=readonly ./...) || status=1
  done < <(for file in "$@"; do (cd "$(dirname "$file")" && dirname "$(go env GOMOD)"); done | sort -u)
  return "$status"
}

failed=()
# check NAME COMMAND... -- FILE...: nothing without files.
check() {
  local name=$1 command=()
  shift
  while [ "$1" != -- ]; do
    command+=("$1")
    shift
  done
  shift
  [ $# -gt 0 ] || return 0
  echo "== $name"
  "${command[@]}" "$@" || failed+=("$name")
}

# Files that git does not know yet are checked, too, unless it ignores them.
git rev-parse --quiet --verify "${since:-HEAD}^{commit}" >/dev/null || {
  echo "lint: git has no revision ${since:-HEAD}" >&2
  exit 2
}
sources=() shells=() pythons=() gos=()
while read -r file; do
  if [ ! -s "$file" ] || [ -L "$file" ]; then continue; fi
  case $file in
    *.cc | *.h) sources+=("$file") ;;
    *.py) pythons+=("$file") ;;
    *.go) gos+=("$file") ;;
    *)
      first=$(head -c 100 "$file" | tr -d '\0' | head -n 1)
      if [[ $first =~ ^#!/(usr/bin/env |bin/)(ba)?sh ]]; then shells+=("$file"); fi
      ;;
  esac
done < <(if [ -n "$since" ]; then changed; else git ls-files --cached --others --exclude-standard; fi)

check clang-format clang-format-14 --dry-run -Werror -- "${sources[@]}"
check shellcheck shellcheck --external-sources -- "${shells[@]}"
check pyflakes pyflakes3 -- "${pythons[@]}"
check layering python3 scripts/checks/layering.py -- .
check "feature floor" python3 -B scripts/checks/feature_floor.py -- .
tidy=(python3 -B scripts/checks/tidy.py -j "$jobs" --seconds "${LINT_SECONDS:-0}")
case ${TIDY:-${since:+fast}} in
  fast) tidy+=(--fast) ;;
  "" | full | skip) ;;
  *)
    echo "lint: TIDY is fast, full or skip, not $TIDY" >&2
    exit 2
    ;;
esac
if [ -z "$since" ]; then
  [ "${TIDY:-}" = skip ] || check clang-tidy "${tidy[@]}" -- "$build"
else
  mapfile -t typed < <([ ${#pythons[@]} -eq 0 ] || new_python "${pythons[@]}")
  check mypy types -- "${typed[@]}"
  check gofmt go_format -- "${gos[@]}"
  check "go vet" go_vet -- "${gos[@]}"
  if [ "${TIDY:-}" != skip ] && [ ${#sources[@]} -gt 0 ]; then
    check clang-tidy "${tidy[@]}" -- "$build" "${sources[@]}"
  fi
fi

if [ "${#failed[@]}" -gt 0 ]; then
  echo "lint: failed: ${failed[*]}" >&2
  exit 1
fi
echo "lint: clean"
