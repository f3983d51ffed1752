#!/bin/sh
# The image's entry point. It accepts the commands of zs3, and those of MinIO's, mc's and
# Bitnami's images.

if [ $# -eq 0 ]; then
  # Bitnami's image is started without a command, and keeps its data under /bitnami.
  if [ -d /bitnami ]; then export MINIO_DATA_DIR="${MINIO_DATA_DIR:-/bitnami/minio/data}"; fi
  # The variables that the image itself sets all end in _FILE.
  if env | cut -d= -f1 | grep -v '_FILE$' | grep -q '^MINIO_'; then
    set -- server
  else
    set -- serve
  fi
  # Only the variables that MinIO itself lacks show Bitnami's form, which needs no credentials.
  bitnami='DATA_DIR|DEFAULT_BUCKETS|(API_|CONSOLE_)?PORT_NUMBER|SCHEME|SKIP_CLIENT|FORCE_NEW_KEYS'
  env | grep -Eq "^MINIO_($bitnami)=." || export ZS3_IN_IMAGE=plain
fi

# The entry point of MinIO's client image is mc. zs3 has `config` and `policy` too.
case "$(printf '%s\n' "$@" | grep -v '^-' | tr '\n' ' ')" in
  "mb "* | "ls "* | "ping "* | "ready "*) exec mc "$@" ;;
  "alias "* | "anonymous "* | "config host "* | "policy set "*) exec mc "$@" ;;
esac

# Bitnami's image also runs any other program that is given as the command.
case "$1" in
  sh | bash | mc | /*) exec "$@" ;;
  *) exec /usr/bin/minio "$@" ;;
esac
