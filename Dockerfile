# `docker build .` compiles ERaftKDB and makes its image. Other targets:
#
#   --target minimal   the programs alone, without a shell or redis-cli
#   --target test      a container that compiles and runs `make test`
#
# The images get only the files that their programs load, which takes a third of the space of an image on top of BASE.
# The classic builder builds every stage before the target, so the test stage does its work only when it runs.
ARG BASE=debian:bookworm-slim
FROM ${BASE} AS sources
# If the host's programs fit BASE, `make image` puts them into build/image/bin and names the packages of their libraries here.
ARG LIBRARIES
WORKDIR /src
COPY scripts/deps/deps.sh scripts/deps/
COPY scripts/packages.txt scripts/image_packages.txt scripts/
# The upgrade brings Debian's security fixes that are newer than BASE.
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get upgrade -y \
 && if [ -n "${LIBRARIES}" ]; then printf '%s\n' ${LIBRARIES}; else cat scripts/packages.txt; fi >/packages.txt \
 && scripts/deps/deps.sh /packages.txt scripts/image_packages.txt
COPY . .

FROM sources AS test
CMD ["make", "test"]

FROM sources AS programs
ARG LIBRARIES
# 1 optimizes the programs by a training run, as `make pgo` does.
ARG PGO
RUN [ -n "${LIBRARIES}" ] || make image-programs

FROM programs AS files
RUN scripts/release/image_files.sh build/image/bin /minimal /tools

FROM scratch AS minimal
COPY --from=files /minimal/ /
ENV PATH=/usr/local/bin:/bin
# OpenSSL would look for the public CAs below /usr/lib/ssl, which the image lacks.
ENV SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt
USER 65532:65532

# Only a standalone reads these. With these internal ports, kdbctl finds its servers without arguments.
ENV KDB_BIND=* KDB_INTERNAL_PORT=12306
# As in the image of Redis: clients of a container never come from loopback, and the published ports decide who reaches it.
ENV KDB_PROTECTED_MODE=false
# A new volume gets the mode of /data, so any user can write to it.
VOLUME /data
EXPOSE 6379
HEALTHCHECK --interval=5s --timeout=5s --start-period=2m CMD ["kdbctl", "health", "--if-running"]
# The entry point runs any program that is named. It gives arguments of redis-server to a standalone.
ENTRYPOINT ["kdb-entrypoint"]
CMD ["redis-server"]

ARG VERSION
ARG REVISION
LABEL org.opencontainers.image.title="ERaftKDB" \
      org.opencontainers.image.description="Strongly consistent database that speaks the Redis protocol: servers, Kubernetes operator, kdbctl, kdb-backup" \
      org.opencontainers.image.licenses="Apache-2.0 AND MIT AND BSD-2-Clause" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}"

FROM minimal
COPY --from=files /tools/ /
