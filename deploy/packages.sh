# shellcheck shell=bash
# The part of ./dev that provides the packages which a command needs. It first checks that the
# system has all of them in a usable version, and only then installs any.

# Debian's compilers and interpreters are too old, so these are checked, but never installed. Each
# has the command that prints its version, and the oldest version that works. The tests read
# this table too (test/lib/libraries.py).
declare -A toolchain=(
    [gcc]='cc -dumpfullversion 16' [python]='python3 --version 3.15' [node]='node --version 26'
    [java]='javac --version 25' [maven]='mvn --version 3.10' [go]='go version 1.27'
    [rust]='cargo --version 1.100'
)
# For each development package: its name for pkg-config, and the oldest version that works.
declare -A libraries=(
    [liburing-dev]='liburing 2.3' [libssl-dev]='openssl 3.0' [libxxhash-dev]='libxxhash 0.8'
    [libuv1-dev]=libuv [libzstd-dev]=libzstd [libedit-dev]=libedit [libjansson-dev]=jansson
    [libcmocka-dev]=cmocka [liblua5.1-0-dev]=lua5.1 [lua-bitop-dev]=lua5.1-bitop
    [lua-cjson-dev]=lua5.1-cjson [libmd-dev]=libmd [libnghttp2-dev]=libnghttp2 [zlib1g-dev]=zlib
    [liblz4-dev]=liblz4 [libhiredis-dev]=hiredis [libutf8proc-dev]=libutf8proc
)
# A library that pkg-config does not know is recognized by its header.
declare -A headers=([libstemmer-dev]=libstemmer.h)
# The same for programs whose name differs from their package's, or whose version matters.
declare -A tools=(
    [meson]='meson 1.0' [libc6-dev]=cc [binutils]=ld [ninja-build]=ninja [iproute2]=ip
    [redis-tools]=redis-cli [nftables]=nft [etcd-client]=etcdctl [etcd-server]=etcd
    [chromium-driver]=chromedriver [libclang-rt-22-dev]=clang-22 [prometheus]=promtool [php-cli]=php
)
# Installing one of these would start a service, so they are only unpacked, into $unpacked.
service_packages=(etcd-server prometheus redis-server)
unpacked=$PWD/build-unpacked
export PATH="$PATH:$unpacked/usr/bin"

static_advice='To run kvapp without building it here, use the static binary, which works on any'
static_advice+=' Linux: see "Installing" in docs/DEPLOYING.md.'

# need PACKAGE...: returns when all are there, and exits if that is impossible.
need() {
    [ "$(uname -s)" = Linux ] || fail "kvapp needs Linux, and this is $(uname -s)"
    local package others=()
    for package in "$@"; do
        if [ -n "${toolchain[$package]:-}" ]; then
            check_toolchain "$package"
        else
            others+=("$package")
        fi
    done
    if command -v apt-get >/dev/null && command -v dpkg-query >/dev/null; then
        need_with_apt "${others[@]}"
    else
        need_without_apt "${others[@]}"
    fi
}

check_toolchain() {
    local program option oldest version
    read -r program option oldest <<<"${toolchain[$1]}"
    version=$("$program" "$option" 2>/dev/null | awk 'match($0, /[0-9][0-9.]*/) && !found++ {
        print substr($0, RSTART, RLENGTH) }') || version=
    if [ -z "$version" ] || is_older "$version" "$oldest"; then
        fail "this needs $1 $oldest or later, but $program is ${version:-missing}.
Install it, and put it first in PATH. $static_advice"
    fi
}

# Makes $python an interpreter with the modules of test/requirements.txt.
need_python_modules() {
    need python
    local venv=$PWD/build-venv wanted lock
    wanted=$(python3 --version && echo "$venv" && cat test/requirements.txt)
    exec {lock}<test/requirements.txt
    flock "$lock"
    if [ "$(cat "$venv/installed" 2>/dev/null)" != "$wanted" ]; then
        say "installing the modules of test/requirements.txt into ${venv##*/}"
        quietly python3 -m venv --clear "$venv"
        quietly "$venv/bin/python3" -m pip install --requirement test/requirements.txt
        echo "$wanted" >"$venv/installed"
    fi
    exec {lock}<&-
    # shellcheck disable=SC2034 # ./dev uses it.
    python=$venv/bin/python3
}

# Sets $name and $oldest. The latter is empty if any version works.
look_up() {
    read -r name oldest <<<"${libraries[$1]:-${headers[$1]:-${tools[$1]:-$1}}}"
}

is_older() {
    [ -n "$2" ] && ! printf '%s\n' "$2" "$1" | sort --version-sort --check=quiet
}

# ---- without apt ----

# Prints the version of what the package would provide, or fails if that is missing.
version_here() {
    if [ -n "${libraries[$1]:-}" ]; then
        pkg-config --modversion "$name" 2>/dev/null
    elif [ -n "${headers[$1]:-}" ]; then
        cc -E -include "$name" -x c /dev/null >/dev/null 2>&1
    elif [ -n "$oldest" ]; then
        "$name" --version 2>/dev/null | grep -o -m 1 '[0-9][0-9.]*'
    else
        command -v "$name" >/dev/null
    fi
}

need_without_apt() {
    [ -z "${KVAPP_PACKAGES_OK:-}" ] || return 0
    local package name oldest version missing=()
    for package in "$@"; do
        look_up "$package"
        if ! version=$(version_here "$package"); then
            missing+=("$name${oldest:+ $oldest or later} (Debian's $package)")
        elif is_older "$version" "$oldest"; then
            missing+=("$name $oldest or later; this system has $version")
        fi
    done
    [ ${#missing[@]} -eq 0 ] || fail "this system has no apt-get, so install these manually:
$(printf '  %s\n' "${missing[@]}")
If they are installed under other names, set KVAPP_PACKAGES_OK=1.
$static_advice"
}

# ---- with apt ----

is_service() {
    [[ " ${service_packages[*]} " == *" $1 "* ]]
}

is_installed() {
    local name oldest
    look_up "$1"
    if is_service "$1"; then
        command -v "$name" >/dev/null && return
    fi
    # A line for each processor for which it is there.
    # shellcheck disable=SC2016
    [[ $(dpkg-query -W -f='${db:Status-Status}\n' "$1" 2>/dev/null) =~ ^installed ]]
}

# Prints a line for each package that apt lacks, or has only in a version that is too old.
unusable_packages() {
    local package name oldest version policy
    policy=$(LC_ALL=C apt-cache policy "$@" 2>/dev/null)
    for package in "$@"; do
        look_up "$package"
        version=$(awk -v head="$package:" '/^[^ ]/ { is_it = $1 == head }
            is_it && $1 == "Candidate:" && $2 != "(none)" { print $2 }' <<<"$policy")
        if [ -z "$version" ]; then
            echo "  $package"
        elif is_older "${version#*:}" "$oldest"; then
            echo "  $package $oldest or later; apt has $version"
        fi
    done
}

need_with_apt() {
    local package missing=() services=() others=()
    for package in "$@"; do
        is_installed "$package" || missing+=("$package")
    done
    [ ${#missing[@]} -gt 0 ] || return 0
    if [ "$(id -u)" -ne 0 ] && ! command -v sudo >/dev/null; then
        fail "install these packages as root or with sudo: ${missing[*]}"
    fi
    # The package lists may be missing or old.
    unlocked as_root apt-get update || say "apt-get update failed; using the existing package lists"
    local unusable
    unusable=$(unusable_packages "${missing[@]}")
    [ -z "$unusable" ] || fail "nothing was installed, because this system lacks:
$unusable
kvapp builds on Debian 12 and 13. $static_advice"
    for package in "${missing[@]}"; do
        if is_service "$package"; then
            services+=("$package")
        else
            others+=("$package")
        fi
    done
    if [ ${#others[@]} -gt 0 ]; then
        say "installing ${others[*]}"
        unlocked as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y \
            --no-install-recommends "${others[@]}" || fail "could not install: ${others[*]}"
    fi
    for package in "${services[@]}"; do
        unpack "$package"
    done
}

unpack() {
    say "unpacking $1 into ${unpacked##*/}"
    mkdir -p "$unpacked"
    (cd "$unpacked" && unlocked apt-get download "$1" && dpkg-deb --extract "$1"_*.deb . &&
        rm "$1"_*.deb) || fail "could not unpack $1"
    # Its program is a link to one in redis-tools.
    [ "$1" != redis-server ] || ln -sf /usr/bin/redis-check-rdb "$unpacked/usr/bin/redis-server"
}

as_root() {
    if [ "$(id -u)" -eq 0 ]; then
        "$@"
    else
        sudo "$@"
    fi
}

# Runs apt-get, and waits for up to ten minutes while another program has locked the packages. Its
# output is shown only when it fails.
unlocked() {
    local log=
    for ((second = 0; second < 600; second += 2)); do
        if log=$("$@" </dev/null 2>&1); then
            return
        fi
        [[ $log =~ (Could not get lock|Unable to (acquire|lock)) ]] || break
        [ "$second" -gt 0 ] || say "waiting for another package manager to finish" >&2
        sleep 2
    done
    printf '%s\n' "$log"
    return 1
}
