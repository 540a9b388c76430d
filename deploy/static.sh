# shellcheck shell=bash disable=SC2154 # ./dev sets the variables.
# The part of ./dev that makes programs without shared libraries, and a container image of them.

# Libraries that a program for another processor needs in its form.
library_packages=(
    libcmocka-dev liburing-dev libuv1-dev libxxhash-dev libzstd-dev libedit-dev libjansson-dev
    liblua5.1-0-dev lua-bitop-dev lua-cjson-dev libmd-dev libnghttp2-dev libssl-dev zlib1g-dev
    liblz4-dev libstemmer-dev libutf8proc-dev
)

# need_for PROCESSOR: what compiles for another processor. apt-get must learn of its packages first.
# Call it before the native build, because it may also upgrade the native libraries.
need_for() {
    local architecture=arm64
    [ "$1" = aarch64 ] || architecture=amd64
    if command -v dpkg >/dev/null &&
        ! dpkg --print-foreign-architectures | grep -qx $architecture; then
        as_root dpkg --add-architecture $architecture || fail "dpkg --add-architecture failed"
        unlocked as_root apt-get update || fail "apt-get update failed"
    fi
    # Debian's cross compiler is too old, so it only provides clang with its linker and runtime.
    need clang-22 "gcc-${1//_/-}-linux-gnu" qemu-user \
        "${library_packages[@]/%/:$architecture}"
}

# The file that tells Meson how to compile for another processor. The emulator runs the program that
# writes the manual pages.
cross_file() {
    cat <<END
[binaries]
c = ['clang-22', '--target=$1-linux-gnu']
ar = '$1-linux-gnu-ar'
strip = '$1-linux-gnu-strip'
pkgconfig = 'pkg-config'
exe_wrapper = 'qemu-$1'
[properties]
pkg_config_libdir = '/usr/lib/$1-linux-gnu/pkgconfig:/usr/share/pkgconfig'
[host_machine]
system = 'linux'
cpu_family = '$1'
cpu = '$1'
endian = 'little'
END
}

# Protected like Debian's packages. A program for another processor cannot be trained here, so it
# gets no profile-guided optimization.
static_program() {
    local dir=build-static/$1 builder=build_optimized options=() link=-Wl,-z,now
    if [ "$1" != "$(uname -m)" ]; then
        need_for "$1"
        mkdir -p build-static
        # Meson reconfigures the build whenever this file is written.
        cross_file "$1" | cmp --silent - "$dir.ini" || cross_file "$1" >"$dir.ini"
        builder=configure_and_build
        options=(kvapp --cross-file "$dir.ini")
    fi
    # Packed relocations save about 700 KB. Debian 12's linker supports them only for x86-64.
    [ "$1" != x86_64 ] || link+=,-z,pack-relative-relocs
    # dpkg gives an upgraded library the time at which it was built, so ninja may not relink.
    [ ! /var/lib/dpkg/status -nt "$dir/kvapp" ] || rm -f "$dir/kvapp" "$dir/final/kvapp"
    "$builder" "$dir" "${options[@]}" -Dbuildtype=release -Db_ndebug=if-release -Dtests=false \
        -Dprefer_static=true -Db_pie=true \
        -Dc_args='-fstack-protector-strong -D_FORTIFY_SOURCE=2' -Dc_link_args="$link"
    "$1-linux-gnu-strip" -o "build-static/kvapp-$1" "$dir/kvapp"
    ls build-static/kvapp-"$1"
}

other_processor() {
    case $(uname -m) in
    x86_64) echo aarch64 ;;
    *) echo x86_64 ;;
    esac
}

cmd_static() {
    need "${packages[@]}"
    local other
    case ${1:-} in
    x86_64 | aarch64) static_program "$1" ;;
    '')
        other=$(other_processor)
        if (need_for "$other"); then
            static_program "$other"
        else
            say "skipping $other because these packages are missing"
        fi
        static_program "$(uname -m)"
        ;;
    *) fail "unsupported architecture $1: choose x86_64 or aarch64" ;;
    esac
}

# Everything in the image has the time of the commit, so that the same programs give the same
# image.
cmd_image() {
    need "${packages[@]}" ca-certificates python
    need_for "$(other_processor)"
    local processor programs=()
    for processor in "$(uname -m)" "$(other_processor)"; do
        static_program "$processor"
        programs+=("build-static/kvapp-$processor")
    done
    mkdir -p build-image
    "$python" deploy/image.py "$(version)" "$(git log -1 --format=%ct)" build-image/kvapp.tar \
        "${programs[@]}"
    ls build-image/kvapp.tar
}
