#!/usr/bin/env bash
# Publishes one part of a release. The caller must be logged in to the part's registry.
#
#   publish.sh npm TAG DIR                 Publishes the package that build.sh wrote to DIR.
#   publish.sh pypi TAG DIR UPLOADS        Copies the wheel in DIR to UPLOADS, for PyPA's action.
#   publish.sh images TAG DIR IMAGE        Pushes the images that build_images.sh saved in DIR.
#   publish.sh chart TAG DIR IMAGE         Pushes the Helm chart in DIR to IMAGE/charts/zs3.
#   publish.sh github TAG DIR              Creates the GitHub release from all files in DIR.
#
# Every part is idempotent. It downloads what is already published under this version, skips it if
# the bytes are the same, and fails if they differ. npm, PyPI and GitHub refuse to overwrite a
# version, so a failed lookup there can safely count as a missing version.
set -euo pipefail
fail() { echo "$1" >&2 && exit "${2:-1}"; }

readonly usage="usage: publish.sh npm|pypi|images|chart|github TAG DIR [UPLOADS|IMAGE]"
(($# >= 3)) || fail "$usage" 2
root="$(cd "$(dirname "$0")/../.." && pwd)"
readonly root part="$1" tag="$2" version="${2#v}"
"$root/scripts/release/check_tag.sh" "$tag"

# A prerelease such as v1.0.0-rc.1 must not become the version that users get by default.
channel=latest
if [[ "$version" == *-* ]]; then channel=next; fi

# Testcontainers reads LocalStack's version from the tag, and expects other ports from an old one.
readonly localstack=4.7.0-zs3

# GHCR may deny reads of a package that does not exist yet. If it does exist, a caller who cannot
# read it cannot overwrite it either.
readonly absent='manifest unknown|name unknown|not found|denied|403 Forbidden'

downloads="$(mktemp -d)"
trap 'rm -r "$downloads"' EXIT

# Fails unless two files are equal: `require_same NAME OURS PUBLISHED`.
require_same() {
  cmp --silent "$2" "$3" || fail "$1 is already published with other bytes. Release a new version."
  echo "$1 is already published with the same bytes."
}

publish_npm() {
  local package=("$1"/*.tgz) name
  name="$(tar -xOf "${package[0]}" package/package.json | node -p 'JSON.parse(fs.readFileSync(0)).name')"
  if (cd "$downloads" && npm pack --silent --prefer-online "$name@$version" >/dev/null); then
    require_same "$name@$version" "${package[0]}" "$downloads"/*.tgz
    # A package that was published by hand may have got another tag.
    [[ "$(npm view --prefer-online "$name@$version" "dist-tags.$channel")" == "$version" ]] ||
      fail "The tag $channel of $name is not $version. Set it, and rerun this job:
  npm dist-tag add $name@$version $channel"
  else
    # npm reads a relative path such as release/zs3.tgz as the name of a GitHub repository.
    npm publish "${package[0]}" --provenance --access public --tag "$channel" ||
      fail "npm did not accept $name@$version. To publish the run's own file by hand, run:
  npm publish ./release/${package[0]##*/} --access public --tag $channel"
  fi
}

# A registry lets a push overwrite a version, so only a clear answer counts as a missing chart.
publish_chart() {
  local chart="$1/zs3-helm-chart.tar.gz" registry="oci://${2,,}/charts" output
  if output="$(helm pull "$registry/zs3" --version "$version" --destination "$downloads" 2>&1)"; then
    require_same "The chart $version" "$chart" "$downloads"/*.tgz
  elif [[ "$output" =~ $absent ]]; then
    helm push "$chart" "$registry"
  else
    fail "Cannot compare the chart $version with this release: $output"
  fi
}

publish_pypi() {
  local wheel=("$1"/*.whl)
  if python3 -m pip download --no-deps --no-cache-dir --only-binary=:all: --dest "$downloads" \
    "zs3==$version" &>/dev/null; then
    require_same "zs3==$version" "${wheel[0]}" "$downloads"/*.whl
  else
    install -D --mode=644 --target-directory="$2" "${wheel[0]}"
  fi
}

# Compares all images before the first push, because a registry lets a push overwrite a tag.
publish_images() {
  local missing=() arch source name
  for arch in amd64 arm64; do
    docker load --input "$1/$arch.tar"
    for source in zs3 zs3-localstack; do
      name="$2:$version"
      if [[ "$source" == zs3-localstack ]]; then name="$2:$localstack.$version"; fi
      check_image "$source:$version-$arch" "$name" "$arch" || true
      if check_image "$source:$version-$arch" "$name-$arch" "$arch"; then continue; fi
      docker tag "$source:$version-$arch" "$name-$arch"
      missing+=("$name-$arch")
    done
  done
  for name in "${missing[@]}"; do docker push "$name"; done
  publish_manifest "$2"
}

# Returns 1 if the registry lacks an image, and exits if its image differs from ours or the lookup
# fails: `check_image OURS PUBLISHED ARCH`.
check_image() {
  local output
  if ! output="$(docker pull --quiet --platform "linux/$3" "$2" 2>&1)"; then
    if [[ "$output" =~ $absent && "$output" != *"no match"* ]]; then return 1; fi
    fail "Cannot compare $2 with this release: $output"
  fi
  # An image's id depends on the engine's image store, but the digests of its layers do not.
  local inspect=(docker image inspect --format '{{json .RootFS.Layers}} {{json .Config}}')
  "${inspect[@]}" "$1" >"$downloads/ours" || exit
  "${inspect[@]}" "$2" >"$downloads/published" || exit
  docker image rm "$2" >/dev/null || exit
  require_same "$2 for $3" "$downloads/ours" "$downloads/published"
}

publish_manifest() {
  docker buildx imagetools create --tag "$1:$version" --tag "$1:$channel" \
    "$1:$version-amd64" "$1:$version-arm64"
  local name="$1:$localstack.$version"
  local tags=(--tag "$name")
  if [[ "$channel" == latest ]]; then tags+=(--tag "$1:$localstack"); fi
  docker buildx imagetools create "${tags[@]}" "$name-amd64" "$name-arm64"
}

publish_github() {
  if [[ "$(gh release view "$tag" --json isDraft --jq .isDraft 2>/dev/null)" == false ]]; then
    complete_github_release "$1"
    return
  fi
  local flags=(--verify-tag --generate-notes --title "zs3 $version")
  if [[ "$channel" == next ]]; then flags+=(--prerelease); fi
  # gh uploads the files to a draft, and publishes it only when all of them are there.
  gh release create "$tag" "${flags[@]}" "$1"/*
}

# Uploads the files that an existing release lacks, if all of its other files are ours.
complete_github_release() {
  local missing=() assets path name
  assets="$(gh release view "$tag" --json assets --jq '.assets[].name')"
  for path in "$1"/*; do
    name="${path##*/}"
    if grep --quiet --fixed-strings --line-regexp "$name" <<<"$assets"; then
      gh release download "$tag" --pattern "$name" --dir "$downloads"
      require_same "$name of $tag" "$path" "$downloads/$name"
    else
      missing+=("$path")
    fi
  done
  if ((${#missing[@]} > 0)); then gh release upload "$tag" "${missing[@]}"; fi
}

case "$part:$#" in
  # Image names must be lowercase, but GitHub's repository names need not be.
  images:4) publish_images "$3" "${4,,}" ;;
  npm:3 | pypi:4 | chart:4 | github:3)
    dir="$(cd "$3" && pwd)"
    (cd "$dir" && sha256sum --check --quiet SHA256SUMS)
    "publish_$part" "$dir" "${@:4}"
    ;;
  *) fail "$usage" 2 ;;
esac
