# shellcheck shell=bash
# What the checks of archives share. An archive is one file in the folder of a release.
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=../../deploy/lib/common.bash
source "$here/../../deploy/lib/common.bash"
processes=()

# Runs the script again in a network namespace, because recorded nodes have fixed addresses.
# The first of the script's arguments is the program.
enter_namespace() {
    local user=()
    if [ -z "${GOLDEN_NAMESPACE:-}" ]; then
        [ "$(id -u)" -eq 0 ] || user=(--map-root-user)
        GOLDEN_NAMESPACE=1 exec unshare --net "${user[@]}" "$0" "$@"
    fi
    ip link set lo up
    unset "${!TENON_@}"
    tenon=$(realpath "$1")
    scratch=$(mktemp -d)
    trap clean_up EXIT
}

# Ends all processes as in a crash, so that the log has entries that no table has.
crash() {
    kill -9 "${processes[@]}" || true
    wait
    processes=()
} 2> /dev/null

clean_up() {
    local status=$?
    crash
    [ "$status" -eq 0 ] || tail -n 15 "$scratch"/*.log >&2 || true
    rm -rf "$scratch"
}

# Runs the command "${@:2}" in an empty folder, which becomes the archive $1 of the program's release.
make_archive() {
    local release archive
    read -r _ release _ < <("$tenon" --version)
    archive=$release/$1.tar.xz
    [ -d "$here/$release" ] || fail "first run Tests/Golden/run PROGRAM --make"
    [ ! -e "$here/$archive" ] || fail "$archive exists, and the files of a release never change"
    mkdir "$scratch/$1"
    cd "$scratch/$1" || exit
    "${@:2}"
    crash
    cd "$here" || exit
    tar --create --xz --file "$archive" --directory "$scratch" "$1"
    sha256sum "$archive" >> SHA256SUMS
}

# Runs the command "${@:2}" in the archive $1 of each release.
check_archives() {
    local archive
    for archive in "$here"/*/"$1.tar.xz"; do
        cd "$(mktemp -d --tmpdir="$scratch")" || exit
        tar --extract --no-same-owner --strip-components 1 --file "$archive"
        "${@:2}"
        crash
        echo "${archive#"$here"/} is read"
    done
}
