#!/usr/bin/env bash
# Usage: build.sh TAG REPOSITORY_URL DIR
# Builds every file of a release in the new directory DIR, and publishes nothing.
set -euo pipefail
fail() { echo "$1" >&2 && exit 2; }

(($# == 3)) || fail "usage: build.sh TAG REPOSITORY_URL DIR"
readonly tag="$1" repository="${2%/}"
# The URL is written into a shell script, so it must not need quoting.
[[ "$repository" =~ ^https?://[A-Za-z0-9._:/-]+$ ]] ||
  fail "REPOSITORY_URL must have the form https://github.com/OWNER/NAME."
"$(dirname "$0")/check_tag.sh" "$tag"
[[ ! -e "$3" ]] || fail "$3 already exists. Name a new directory."
mkdir -p "$3"
out="$(cd "$3" && pwd)"
cd "$(dirname "$0")/../.."

export ZS3_COMMIT="$tag"
ZS3_DIST="$out" deno task release

# npm accepts provenance only for a package that names the repository in which it was built.
manifest="$(mktemp)"
cp package.json "$manifest"
trap 'cat "$manifest" >package.json && rm "$manifest"' EXIT
npm pkg set repository.type=git "repository.url=git+$repository.git"
npm pack --pack-destination "$out"
python3 -m pip wheel --no-deps --wheel-dir "$out" .

sed "s|^base_url=''\$|base_url='$repository/releases/download/$tag'|" \
  scripts/appliance/install.sh >"$out/install.sh"
cp scripts/appliance/zs3.service "$out"

sums="$(cd "$out" && rm SHA256SUMS && sha256sum -- *)"
echo "$sums" | tee "$out/SHA256SUMS"
