#!/usr/bin/env bash
# usage: deploy/release.sh [FOLDER [OPTION...]]
# Builds the last commit for this machine's architecture, by deploy/Dockerfile. FOLDER (default:
# build-release) gets the OCI image, the tarball, the Debian package, the chart and SHA256SUMS.
# The options go to `buildah build`: --pull-always --no-cache takes Debian's latest updates.
# Needs git, buildah, helm and jq. Publishes nothing.
set -euo pipefail
project=$(realpath "$(dirname "$0")/..")
say() { printf 'release: %s\n' "$*" >&2; }
if [[ ${1:-} == -* ]]; then
    sed -n '2,6s/^# //p' "$0"
    exit 2
fi
for tool in git buildah helm jq; do
    command -v "$tool" >/dev/null || { say "$tool is not installed"; exit 1; }
done
out=$(realpath -m "${1:-$project/build-release}")
mkdir -p "$out"

work=$(mktemp -d) container=
trap '[ -z "$container" ] || buildah rm "$container" >/dev/null; rm -rf "$work"' EXIT
mkdir "$work/source" "$work/out"
commit=$(git -C "$project" rev-parse HEAD)
revision=$(git -C "$project" describe --always --tags "$commit")
git -C "$project" diff --quiet HEAD || say "building $revision without the uncommitted changes"
git -C "$project" archive "$commit" | tar -x -C "$work/source"
cd "$work/source"
version=$(sed -n 's/^set(QUORATE_VERSION \(.*\))$/\1/p' CMakeLists.txt)
architecture=$(buildah info --format '{{.host.arch}}')

buildah build --layers --file deploy/Dockerfile --target build --tag quorate-build \
    --build-arg "REVISION=$revision" --build-arg OPTIMIZE=1 "${@:2}" .
container=$(buildah from --pull-never localhost/quorate-build)
buildah run --volume "$work/out:/out:z" "$container" \
    deploy/release/packages.sh /build "$version" "$revision" /out

# The last stage, from that very image: the cache may hold older layers for the same steps.
sed -n '1i FROM localhost/quorate-build AS build
    /^FROM scratch/,$p' deploy/Dockerfile >"$work/last-stage"
buildah build --pull-never --file "$work/last-stage" --tag "quorate:$version" \
    --label=org.opencontainers.image.{title=quorate,"version=$version","revision=$commit"} .
buildah push "quorate:$version" "oci:$work/image:quorate:$version"
# `docker load` needs manifest.json, unless Docker stores its images in containerd.
blob='def blob: "blobs/" + (.digest | sub(":"; "/"));'
manifest=$(jq -r "$blob .manifests[0] | blob" "$work/image/index.json")
jq "$blob [{Config: .config | blob, Layers: .layers | map(blob),
    RepoTags: [\"quorate:$version\"]}]" "$work/image/$manifest" >"$work/image/manifest.json"
tar -cf "$work/out/quorate-$version-image-$architecture.tar" -C "$work/image" \
    oci-layout index.json manifest.json blobs

sed -i "/^annotations:/a\\  org.opencontainers.image.revision: \"$commit\"" helm/quorate/Chart.yaml
helm package --destination "$work/out" helm/quorate >/dev/null

cd "$work/out"
sha256sum quorate* | tee SHA256SUMS
mv ./* "$out"
say "$version ($revision) is in $out"
