#!/usr/bin/env bash
# package_test.sh PACKAGE.deb: installs it in a minimal Debian of its own and runs package_session.sh there.
# Exit code 77: this machine does not permit it.
#
# The Debian comes from the archives that apt is configured for. The session sees no network but its own loopback.
set -euo pipefail

package=$(realpath "$1")
session=$(dirname "$(realpath "$0")")/package_session.sh

skip() {
  echo "package: skipped: $1" >&2
  exit 77
}
[ "$(id -u)" -eq 0 ] || skip "needs root"
command -v mmdebstrap >/dev/null || skip "needs mmdebstrap"
unshare --mount --net --pid --fork true 2>/dev/null || skip "needs namespaces, and unshare is refused"

work=$(mktemp -d --tmpdir eraftkdb-package.XXXXXX)
trap 'rm -rf --one-file-system "$work"' EXIT
# shellcheck disable=SC2016 # apt's placeholders
apt-get indextargets --format 'deb $(SITE) $(CODENAME) $(COMPONENT)' 'Created-By: Packages' 'Origin: Debian' |
  sort -u >"$work/sources.list"
[ -s "$work/sources.list" ] || skip "apt knows no archive of Debian"
apt-config dump --no-empty --format '%F "%v";%n' | grep -i '^Acquire::.*proxy' >"$work/apt.conf" || true

root=$work/root
# shellcheck disable=SC2016 # $1 is the hook's
mmdebstrap --quiet --mode=root --variant=apt --include=redis-tools --aptopt="$work/apt.conf" \
  --customize-hook="copy-in '$package' /var/tmp" \
  --customize-hook='chroot "$1" sh -c "DEBIAN_FRONTEND=noninteractive apt-get install --yes --quiet --no-install-recommends /var/tmp/*.deb"' \
  "" "$root" "$work/sources.list"

install -m 644 "$(dirname "$session")/../../e2e/features/doors.sh" "$root/var/tmp/doors.sh"

# Whatever the session starts ends with its process namespace.
# shellcheck disable=SC2016 # $0 is the shell's
unshare --mount --net --pid --fork --kill-child --mount-proc="$root/proc" \
  sh -c 'ip link set lo up && exec chroot "$0" /bin/bash -s' "$root" <"$session"
echo "package: the cluster of the installed package works"
