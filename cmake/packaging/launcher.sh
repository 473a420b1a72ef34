#!/bin/sh
# Runs the program of this name with the archive's own libraries. A symbolic link to this file works too.
self=$(readlink -f -- "$0") || exit
name=${self##*/} root=${self%/*/*}

# The libraries look for the public CAs where Debian keeps them.
if [ ! -e /usr/lib/ssl/certs ]; then
  for bundle in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem; do
    [ ! -r "$bundle" ] || export SSL_CERT_FILE="${SSL_CERT_FILE:-$bundle}" AWS_CA_BUNDLE="${AWS_CA_BUNDLE:-$bundle}"
  done
fi
# The loader replaces $ORIGIN by the program's directory. The path itself could have a colon, which would split it.
# shellcheck disable=SC2016
exec "$root/bin/.$name" --library-path '$ORIGIN/../lib' --argv0 "$name" "$root/libexec/$name" "$@"
