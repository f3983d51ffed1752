#!/usr/bin/env bash
# Usage: build.sh TAG REPOSITORY_URL DIR
# Builds every file of a release in the new directory DIR, and publishes nothing.
set -euo pipefail
fail() { echo "$1" >&2 && exit 2; }

# The name under which npm publishes the package. It may have a scope, as in @OWNER/zs3.
readonly npm_name=zs3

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

saved="$(mktemp -d)"
cp package.json README.md "$saved"
trap 'cp "$saved"/* . && rm -r "$saved"' EXIT
# npm and PyPI show the README to readers who have no clone.
sed -e "s|NPM_NAME|$npm_name|; s|VERSION|${tag#v}|" -e "s|](\.\./\.\./|]($repository/blob/$tag/|g" \
  scripts/release/package_page.md >README.md
# npm accepts provenance only for a package that names the repository in which it was built.
npm pkg set "name=$npm_name" repository.type=git "repository.url=git+$repository.git"
npm pack --pack-destination "$out"
python3 -m pip wheel --no-deps --wheel-dir "$out" .

sed "s|^base_url=''\$|base_url='$repository/releases/download/$tag'|" \
  scripts/appliance/install.sh >"$out/install.sh"
cp scripts/appliance/zs3.service scripts/recover_encrypted_copy.py "$out"

# The chart gets the release's version, and runs the image that the workflow pushes.
chart="$(mktemp -d)"
cp -r scripts/helm/zs3 "$chart"
image="ghcr.io/${repository#*://*/}"
sed -i "s|^  repository: zs3\$|  repository: ${image,,}|; s|^  tag: latest\$|  tag: ${tag#v}|" \
  "$chart/zs3/values.yaml"
helm package "$chart/zs3" --version "${tag#v}" --app-version "${tag#v}" --destination "$chart"
# The suffix keeps the chart apart from npm's package, which Helm's own name would overwrite.
mv "$chart"/*.tgz "$out/zs3-helm-chart.tar.gz"
rm -r "$chart"

sums="$(cd "$out" && rm SHA256SUMS && sha256sum -- *)"
echo "$sums" | tee "$out/SHA256SUMS"
