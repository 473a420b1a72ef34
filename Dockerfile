# All programs of ERaftKDB, and nothing else that could run. `make image` builds this image: it puts the programs into
# build/image/bin and names the Debian packages whose shared libraries they load, and the one with the public CAs.
#
# BASE provides these packages, so that a new image has Debian's security fixes. The image gets only the libraries' files:
# that takes a third of the space of an image on top of BASE. With them come their licences and what scanners read.
ARG BASE=debian:bookworm-slim
FROM ${BASE} AS files
ARG LIBRARIES
RUN : "${LIBRARIES:?run make image}" \
 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ${LIBRARIES}

WORKDIR /image
COPY build/image/bin/ usr/local/bin/
COPY cmake/packaging/copyright usr/share/doc/eraftkdb/
RUN set -e \
 && ldd usr/local/bin/* | awk '/not found/ {print > "/dev/stderr"; exit 1} $2 == "=>" {print $3} /^\t\/.*ld-linux/ {print $1}' >/files \
 && sort -u /files | xargs cp --dereference --parents --target-directory=. \
 && mkdir -p etc var/lib/dpkg/status.d \
 && for package in ${LIBRARIES}; do \
      dpkg-query --status "$package" >"var/lib/dpkg/status.d/$package"; \
      cp --dereference --parents "/usr/share/doc/$package/copyright" .; \
    done \
 && cp --parents /etc/ssl/certs/ca-certificates.crt . \
 && cp --dereference /etc/os-release /etc/debian_version etc/ \
 && echo 'hosts: files dns' >etc/nsswitch.conf \
 && echo 'kdb:x:65532:65532::/:/none' >etc/passwd \
 && echo 'kdb:x:65532:' >etc/group \
 && ln -s kdbctl usr/local/bin/kdb-entrypoint \
 && install -d -m 1777 data

FROM scratch
COPY --from=files /image/ /
ENV PATH=/usr/local/bin
# OpenSSL would look for the public CAs below /usr/lib/ssl, which the image lacks.
ENV SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt
USER 65532:65532

# Only a standalone reads these. With these internal ports, kdbctl finds its servers without arguments.
ENV KDB_BIND=* KDB_INTERNAL_PORT=12306
# A new volume gets the mode of /data, so any user can write to it.
VOLUME /data
EXPOSE 6379
HEALTHCHECK --interval=5s --timeout=5s --start-period=2m CMD ["kdbctl", "health", "--if-running"]
# The entry point runs any program that is named. It gives arguments of redis-server to a standalone.
ENTRYPOINT ["kdb-entrypoint"]
CMD ["kdbctl", "standalone", "--dir", "/data"]

ARG VERSION
ARG REVISION
LABEL org.opencontainers.image.title="ERaftKDB" \
      org.opencontainers.image.description="Strongly consistent database that speaks the Redis protocol: servers, Kubernetes operator, kdbctl, kdb-backup" \
      org.opencontainers.image.licenses="Apache-2.0 AND MIT AND BSD-2-Clause" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}"
