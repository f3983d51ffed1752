# Builds a zs3 container image. Run these commands in the repository root:
#
#   docker build -f scripts/appliance/Dockerfile -t zs3 .
#   docker run -p 9000:9000 -p 9001:9001 -v zs3-data:/data \
#     -e ZS3_ACCESS_KEY=admin -e ZS3_SECRET_KEY=a-long-secret zs3
#
# The container starts as root, so that it can use a volume that belongs to root. zs3 switches to an
# ordinary user before it opens the data or a port (ZS3_RUN_AS).

FROM denoland/deno:2.9.10 AS build
WORKDIR /zs3
COPY LICENSE deno.json deno.lock main.ts ./
COPY src src
COPY scripts scripts
# The commit, or the tag of a release, for `zs3 --version`.
ARG ZS3_COMMIT=""
RUN deno run -A scripts/build.ts

# The image that replaces LocalStack's: docker build --target localstack -t zs3:4.7.0-zs3 …
# It has the programs that init scripts expect, with the same major version of the AWS CLI.
FROM python:3.13-slim-trixie AS localstack
# hadolint ignore=DL3008,DL3013
RUN apt-get update && apt-get install --yes --no-install-recommends curl jq && \
  rm -rf /var/lib/apt/lists/* && pip install --no-cache-dir 'awscli==1.*' boto3 && \
  install -d -m 777 /var/lib/localstack /opt/code/localstack && \
  ln -s /usr/local/bin /opt/code/localstack/bin
# As in LocalStack, init scripts start in this directory, and health checks run ./bin/localstack.
WORKDIR /opt/code/localstack
# Testcontainers' module for Java calls the entry point by this path.
COPY scripts/appliance/localstack /usr/local/bin
COPY --from=build /zs3/dist/zs3 /usr/local/bin/zs3
COPY --from=build /zs3/dist/LICENSES.txt /zs3/scripts/appliance/IMAGE_NOTICES.txt /usr/share/doc/zs3/
ENV ZS3_DATA_DIR=/tmp/zs3-localstack/data ZS3_HOST=0.0.0.0 ZS3_RUN_AS=owner \
  AWS_EC2_METADATA_DISABLED=true
VOLUME /var/lib/localstack
EXPOSE 4566
HEALTHCHECK --interval=5s --timeout=5s --start-period=5m CMD ["/usr/local/bin/zs3-health"]
ENTRYPOINT ["/usr/local/bin/docker-entrypoint.sh"]

# This stage provides bash, and records the versions that IMAGE_NOTICES.txt refers to.
FROM debian:13-slim AS shell
RUN ["/bin/bash", "-c", "dpkg-query -W -f='${source:Package} ${source:Version}\\n' bash libtinfo6 >/debian-sources.txt"]

# This base gets updates until a year after the release of Debian 14. Its /bin links to /usr/bin.
# It has OpenSSL 3, with which zs3 encrypts.
# hadolint ignore=DL3007
FROM gcr.io/distroless/cc-debian13:latest
COPY --from=busybox:1.37-musl /bin/busybox /bin/busybox
# In MinIO's images, sh is bash too. Compose files rely on its /dev/tcp and brace expansion.
COPY --from=shell /usr/bin/bash /usr/bin/
COPY --from=shell /usr/lib/*-linux-gnu/libtinfo.so.6* /usr/lib/
COPY --from=shell /usr/share/doc/bash/copyright /usr/share/doc/bash/
COPY --from=shell /usr/share/doc/libtinfo6/copyright /usr/share/doc/libtinfo6/
COPY --from=shell /usr/share/common-licenses /usr/share/common-licenses
COPY --from=shell /debian-sources.txt /usr/share/doc/zs3/
RUN ["/bin/bash", "-c", "/bin/busybox ln -s bash /bin/sh && /bin/busybox --install -s /bin"]
# Any user can write to a new volume, because it inherits the mode of this directory.
RUN ["/bin/sh", "-c", "mkdir -m 777 /data && chown 65532:65532 /data"]
# Without this setting, glibc returns only the first address of a name in /etc/hosts, such as ::1.
RUN ["/bin/sh", "-c", "echo multi on >/etc/host.conf"]
# MinIO's older images have their executable in /opt/bin.
RUN ["/bin/sh", "-c", "mkdir -p /opt/bin && ln -s /usr/bin/minio /opt/bin"]
COPY scripts/appliance/image /usr/bin
COPY --from=build /zs3/dist/zs3 /usr/local/bin/zs3
COPY --from=build /zs3/dist/LICENSES.txt /zs3/scripts/appliance/IMAGE_NOTICES.txt /usr/share/doc/zs3/
# With ZS3_IN_IMAGE, the plain server does not start until it has credentials.
ENV ZS3_DATA_DIR=/data ZS3_HOST=0.0.0.0 ZS3_RUN_AS=owner ZS3_IN_IMAGE=true
# These are the defaults of MinIO's image. Each names an optional file, and none is a secret.
# hadolint ignore=DL3064
ENV MINIO_ROOT_USER_FILE=access_key MINIO_ROOT_PASSWORD_FILE=secret_key \
  MINIO_KMS_SECRET_KEY_FILE=kms_master_key MINIO_CONFIG_ENV_FILE=config.env
VOLUME /data
EXPOSE 9000 9001
# This is a readiness check: it passes when requests will succeed. A supervisor that restarts
# unhealthy containers should probe /minio/health/live instead.
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s CMD ["/usr/bin/zs3-health"]
ENTRYPOINT ["/usr/bin/docker-entrypoint.sh"]
