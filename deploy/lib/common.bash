# What the scripts of deploy/ share. Sourced, never run.

# Warnings are errors in the builds of these scripts. TENON_STRICT=0 allows them.
export TENON_STRICT=${TENON_STRICT:-1}

# Tests and benchmarks in Python share the modules of Tests/Support.
PYTHONPATH=$(realpath -m "${BASH_SOURCE[0]%/*}/../../Tests/Support")${PYTHONPATH:+:$PYTHONPATH}
export PYTHONPATH PYTHONDONTWRITEBYTECODE=1

# The flags of the release command in Docs/Guides/Install.md. TidyTests compares the two.
# With Swift's runtime inside the program, calls to it take no detour through the dynamic linker.
release_flags=(-c release --static-swift-stdlib --disable-local-rpath)
# Debug information changes no instruction. TENON_DEBUG_INFO=1 keeps it, as deploy/package does.
[ "${TENON_DEBUG_INFO:-0}" = 1 ] || release_flags+=(-debug-info-format none)

# Builds the product $1 for a release, and sets `built` to its path. $2… are further flags.
build_product() {
    require_build_tools
    local flags=(--package-path "$root" "${release_flags[@]}" "${@:2}")
    build "$1" "${flags[@]}" --product "$1"
    built=$(swift build "${flags[@]}" --show-bin-path)/$1
}

# One compiler run for each module is the cheapest way to a clean debug build.
# SwiftPM links no tests without an index, but the index may omit the toolchain.
one_run_each=(-Xswiftc -wmo -Xswiftc -num-threads -Xswiftc 2 -Xswiftc -disable-batch-mode
    -Xswiftc -no-emit-module-separately-wmo -Xswiftc -index-ignore-system-modules)
# Also no debug information, all code of a module in one object file, and the faster linker.
cheapest=("${one_run_each[@]}" -debug-info-format none -Xswiftc -use-ld=lld
    -Xswiftc -Xfrontend -Xswiftc -enable-single-module-llvm-emission)

# The quick build optimises nothing. deploy/try and the default deploy/test share it.
# Different flags would compile everything again.
quick=.build-quick
quick_flags=(--scratch-path "$quick" "${cheapest[@]}")

# Builds the product $1 in the quick build, and sets `built` to its path.
build_quickly() {
    require_build_tools
    (cd "$root" && build "$1 without optimisation" "${quick_flags[@]}" --product "$1")
    built=$root/$quick/debug/$1
}

# Stops with one line that says what is wrong and what to do.
fail() {
    echo "${0##*/}: $*" >&2
    exit 1
}

# Prints the comment at the top of the running script, and exits.
show_help() { exec sed -n '2,/^set/{s/^#$//p; s/^# //p}' "$0"; }

# Seconds since an arbitrary moment, for how long a step took.
now() {
    local uptime
    read -r uptime _ < /proc/uptime
    echo "${uptime%.*}"
}

# Sets TENON_ENDPOINTS and TENON_CERTS from a file with the output of `tenon cluster start`.
use_cluster() {
    local exports
    exports=$(grep '^export TENON_' "$1") || fail "$1 names no cluster"
    eval "$exports"
}

# Prints how often a replica of the local cluster in the folder $1 has missed its leader.
# Planned transfers and the first election of a tablet do not count.
# Terms cannot replace this count: after a split, the new tablet begins in the old tablet's term.
missed_leaders() {
    awk '$3 == "tablet" && /led by node|this node is the leader/ { had_leader[FILENAME, $4] = 1 }
        $5 == "preCandidate" && (FILENAME, $4) in had_leader { missed++ }
        END { print missed + 0 }' "$1"/n*/log
}

require_swift() {
    command -v swift > /dev/null || fail \
        "the Swift toolchain (6.3 or later) is missing: see https://www.swift.org/install/linux"
}

require_jdk() { command -v javac > /dev/null || require_packages default-jdk-headless; }

require_build_tools() {
    require_swift
    require_packages libcurl4-openssl-dev libexpat1-dev liblz4-dev libssl-dev pkg-config
}

# Installs Debian packages that are missing; asks for the lists of packages only when it must.
require_packages() {
    local missing=() package
    for package in "$@"; do
        dpkg-query --show --showformat='${db:Status-Status}\n' "$package" 2> /dev/null \
            | grep -x installed > /dev/null || missing+=("$package")
    done
    [ ${#missing[@]} -eq 0 ] && return
    echo "installing ${missing[*]}"
    as_root apt-get install --yes --quiet "${missing[@]}" > /dev/null 2>&1 && return
    as_root apt-get update --quiet > /dev/null || fail "apt-get update failed"
    as_root apt-get install --yes --quiet -o DPkg::Lock::Timeout=300 "${missing[@]}" > /dev/null \
        || fail "apt-get could not install ${missing[*]}"
}

# Whether this process may create network namespaces. Root in a container often may not.
has_namespaces() { [ "$(id -u)" -eq 0 ] && unshare --net --mount true 2> /dev/null; }

# Installs the programs of Tests/Support/hosts.py, and the packages in the arguments.
require_hosts() {
    has_namespaces || fail "network namespaces are not permitted: run this command as root"
    require_packages iproute2 nftables "$@"
}

as_root() {
    if [ "$(id -u)" -eq 0 ]; then
        DEBIAN_FRONTEND=noninteractive "$@"
    else
        command -v sudo > /dev/null || fail "not root, and sudo is missing: run: $*"
        sudo DEBIAN_FRONTEND=noninteractive "$@"
    fi
}

# Runs `swift` with huge pages and larger caches for malloc, which saves the compiler processor time.
# The programs that it builds are the same.
tuned_swift() {
    local malloc=glibc.malloc
    GLIBC_TUNABLES=$malloc.hugetlb=1:$malloc.tcache_count=4096:$malloc.top_pad=33554432 swift "$@"
}

# Runs `swift build` with these arguments and shows how far it is: a first build takes minutes.
# On a terminal the line changes in place; elsewhere a new line appears every half minute.
build() {
    local title=$1 log begin seconds step shown=0
    shift
    log=$(mktemp)
    begin=$(now)
    echo "building $title"
    tuned_swift build "$@" > "$log" 2>&1 &
    while kill -0 $! 2> /dev/null; do
        sleep 1
        seconds=$(($(now) - begin))
        step=$(grep -oE '^\[[0-9]+/[0-9]+\]' "$log" | tail -n 1 | tr -d '[]' || true)
        if [ -t 1 ]; then
            printf '\r  %d:%02d  step %s ' $((seconds / 60)) $((seconds % 60)) "${step:-0}"
        elif [ $((seconds / 30)) -gt "$shown" ]; then
            shown=$((seconds / 30))
            echo "  ${seconds} s, step ${step:-0}; a first build takes several minutes"
        fi
    done
    [ ! -t 1 ] || printf '\r\033[K'
    if ! wait $!; then
        tail -n 40 "$log" >&2
        rm -f "$log"
        fail "the build failed"
    fi
    rm -f "$log"
}

# Builds the release binary and sets `tenon` to its path. TENON_BINARY names a ready one instead.
build_release() {
    if [ -n "${TENON_BINARY:-}" ]; then
        [ -x "$TENON_BINARY" ] || fail "TENON_BINARY=$TENON_BINARY is no program"
        tenon=$TENON_BINARY
        return
    fi
    build_product tenon
    tenon=$built
}

# Builds tenon-gateway and sets `gateway` to its path. The arguments are further flags of the build.
# TENON_GATEWAY_BINARY names a ready program.
# shellcheck disable=SC2120
build_gateway() {
    if [ -n "${TENON_GATEWAY_BINARY:-}" ]; then
        gateway=$TENON_GATEWAY_BINARY
        [ -x "$gateway" ] || fail "TENON_GATEWAY_BINARY=$gateway is no program"
        return
    fi
    build_product tenon-gateway "$@"
    gateway=$built
}

# Builds what a drill needs, by its arguments: for --negative-control a program that can break its
# own rules, in a folder of its own (TENON_PLANTED_BINARY names a ready one); otherwise the release.
build_for_drill() {
    local argument
    for argument in "$@"; do
        if [ "$argument" = --negative-control ]; then
            build_planted
            return
        fi
    done
    build_release
}

# Builds the program with the trait PlantedFaults and sets `tenon` to its path.
build_planted() {
    if [ -n "${TENON_PLANTED_BINARY:-}" ]; then
        [ -x "$TENON_PLANTED_BINARY" ] \
            || fail "TENON_PLANTED_BINARY=$TENON_PLANTED_BINARY is no program"
        tenon=$TENON_PLANTED_BINARY
        return
    fi
    build_product tenon --traits PlantedFaults --scratch-path "$root/.build-planted"
    tenon=$built
}

# Prints the commit of the previous release: its tag, or in a clone without tags the first commit
# that CHANGELOG.md names.
previous_release() {
    git -C "$root" describe --tags --match 'v[0-9]*' --abbrev=0 HEAD^ 2> /dev/null && return
    awk -F '[ ,]' '$1 == "Commit" { print $2; found = 1; exit } END { exit !found }' "$root/CHANGELOG.md"
}

# Builds the previous release and sets `previous` to the path of its program.
# TENON_PREVIOUS_BINARY names a ready one instead.
build_previous() {
    previous=${TENON_PREVIOUS_BINARY:-}
    [ -z "$previous" ] || return 0
    local release folder
    release=$(previous_release) || fail "the history has no release: set TENON_PREVIOUS_BINARY"
    folder=$root/.build-previous/$release
    previous=$folder/.build/release/tenon
    [ ! -x "$previous" ] || return 0
    require_build_tools
    mkdir -p "$folder"
    git -C "$root" archive "$release" | tar --extract --directory "$folder"
    build "tenon $release" --package-path "$folder" "${release_flags[@]}" --product tenon
}
