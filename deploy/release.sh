# shellcheck shell=bash disable=SC2154 # ./dev sets the variables.
# The part of ./dev that collects the artifacts of a release in one directory.
#
# If dist exists, it is the complete result of the most recent run: a run first removes it, collects
# and checks the artifacts in a staging directory, and renames that directory as its last step.

dist=dist
staging=dist.partial

# cmd_release [--force] [DEBIAN REVISION]
cmd_release() {
    local is_forced=
    if [ "${1:-}" = --force ]; then
        is_forced=yes
        shift
    fi
    [[ $* =~ ^([0-9][0-9A-Za-z.+~]*)?$ ]] ||
        fail "usage: ./dev release [--force] [N], where N is the Debian revision"
    local revision=${1:-1} version commit sources
    version=$(version)
    commit=$(git rev-parse HEAD) || fail "a release must be built from a git checkout"
    [ -n "$is_forced" ] || cmd_status ||
        fail "not every step of the rotation has passed with these sources; run ./dev nightly, or
release them anyway with ./dev release --force"
    sources=$(sources_checksum)
    begin_staging
    say "building the release of kvapp $version from commit ${commit:0:8}"
    if [ -n "$(uncommitted_changes)" ]; then
        commit+=-dirty
        say "warning: the checkout has uncommitted changes, which the release will include:"
        uncommitted_changes
    fi

    # These two come first, because they reveal a forgotten version change without a long build.
    say "[1/4] Helm chart and Kubernetes manifest"
    stage_chart "$version"
    stage_manifest "$version"
    say "[2/4] static binaries and container image"
    cmd_image
    stage_binaries "$version"
    stage_image "$version"
    say "[3/4] Debian packages"
    cmd_package "$revision"
    stage_packages "$version-$revision"
    say "[4/4] checksums"
    [ "$(sources_checksum)" = "$sources" ] ||
        fail "the checkout changed during the build; run ./dev release again"
    echo "$commit" >"$staging/COMMIT"
    finish_staging

    say "kvapp $version is in $dist:"
    (cd "$dist" && du --apparent-size --human-readable -- *)
    [[ $commit != *-dirty ]] ||
        say "warning: this release includes uncommitted changes; do not publish it"
}

# ---- the checkout ----

# Includes untracked files, because the packages and the chart contain them.
uncommitted_changes() {
    git status --short --untracked-files=normal
}

# Changes with every commit and every edit.
sources_checksum() {
    {
        git rev-parse HEAD
        git diff-index --patch --binary HEAD
        git ls-files -z --others --exclude-standard | tar --create --null --files-from=-
    } | sha256sum
}

# ---- the directory ----

begin_staging() {
    # The lock is on the checkout's directory, and lasts until ./dev exits.
    local lock
    exec {lock}<.
    flock --nonblock "$lock" || fail "another ./dev release is running in this checkout"
    trap 'rm -rf "$staging"' EXIT
    rm -rf "$staging"
    # Renamed first, so that an interrupted removal cannot leave a part of it behind.
    [ ! -e "$dist" ] || mv "$dist" "$staging"
    rm -rf "$staging"
    mkdir "$staging"
}

finish_staging() {
    local checksums
    checksums=$(cd "$staging" && sha256sum -- *)
    LC_ALL=C sort --key=2 <<<"$checksums" >"$staging/SHA256SUMS"
    sync "$staging"/*
    mv --no-target-directory "$staging" "$dist"
}

# ---- the artifacts ----

# expect_version WHAT FOUND EXPECTED [ADVICE]
expect_version() {
    [ "$2" = "$3" ] || fail "$1 is ${2:-missing}, but the release is $3${4:+; $4}"
}

# Creates the same layout as `helm package`, so that Helm, which Debian lacks, is not required.
stage_chart() {
    local archive=$staging/kvapp-$1-chart.tgz field found
    chart_files | tar --create --files-from=- --transform='s|^deploy/chart|kvapp|' \
        --format=ustar --owner=0 --group=0 --numeric-owner --mode=644 \
        --mtime="@$(git log -1 --format=%ct)" | gzip --best --no-name >"$archive"
    for field in version appVersion; do
        found=$(tar --extract --to-stdout --file "$archive" kvapp/Chart.yaml |
            sed -n "s/^$field: *//p" | tr -d "\"'")
        expect_version "$field in deploy/chart/Chart.yaml" "$found" "$1" \
            "update it and run ./dev manifests"
    done
}

stage_manifest() {
    local manifest=$staging/kvapp-$1-kubernetes.yaml found
    install -m 644 deploy/kubernetes.yaml "$manifest"
    grep -q -F "$(chart_checksum)" "$manifest" ||
        fail "deploy/kubernetes.yaml is older than the chart; run ./dev manifests"
    found=$(sed -n -E 's/^ *(app.kubernetes.io\/version: |image: "kvapp:)([^"]*)"?$/\2/p' \
        "$manifest" | sort --unique | xargs)
    expect_version "the version in deploy/kubernetes.yaml" "$found" "$1" "run ./dev manifests"
}

stage_binaries() {
    local processor binary emulator output found
    for processor in x86_64 aarch64; do
        binary=$staging/kvapp-$1-linux-$processor
        install -m 755 "build-static/kvapp-$processor" "$binary"
        emulator=()
        [ "$processor" = "$(uname -m)" ] || emulator=("qemu-$processor")
        output=$("${emulator[@]}" "$binary" --version) ||
            fail "build-static/kvapp-$processor does not run"
        read -r _ found _ <<<"$output"
        expect_version "the version of build-static/kvapp-$processor" "$found" "$1"
    done
}

stage_image() {
    local image=$staging/kvapp-$1-image.tar found
    install -m 644 build-image/kvapp.tar "$image"
    found=$(tar --extract --to-stdout --file "$image" index.json |
        sed -n 's/.*"org.opencontainers.image.ref.name": "kvapp:\([^"]*\)".*/\1/p')
    expect_version "the tag of build-image/kvapp.tar" "$found" "$1"
}

# The packages keep Debian's file names, which already contain the version.
stage_packages() {
    local package
    for package in build-package/*.deb; do
        install -m 644 "$package" "$staging"
        expect_version "the version of $package" "$(dpkg-deb --field "$package" Version)" "$1"
    done
}
