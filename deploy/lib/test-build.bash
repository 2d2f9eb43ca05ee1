# shellcheck shell=bash
# Builds and runs the Swift tests. Needs common.bash. The current folder must be the repository.

# The flags of a debug build whose backtraces name lines.
readonly whole_modules=("${one_run_each[@]:?}" -Xswiftc -gline-tables-only)

# The checked build has an optimised engine with all invariants and planted faults.
readonly checked=.build-checked
frontend=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)/frontend

# Also run the tests with the trait `.needs(.optimisedEngine)`.
export TENON_SLOW_TESTS=1

# Runs `swift $1` on the checked build. Different flags would compile everything again.
swift_checked() {
    # The driver would look for the toolchain's libraries beside the script `frontend`.
    local resources
    resources=$(swiftc -print-target-info | awk -F '"' '$2 == "runtimeResourcePath" { print $4 }')
    tuned_swift "$1" "${whole_modules[@]}" --scratch-path "$checked" \
        -Xswiftc -driver-use-frontend-path -Xswiftc "$frontend" \
        -Xswiftc -resource-dir -Xswiftc "$resources" \
        --explicit-target-dependency-import-check error "${@:2}"
}

# Runs tests of the build in the folder $1, and fails if no test matches the filters.
# `swift test` would lock the folder, so that two runs could not overlap.
run_tests() {
    # The limit only ends a run that hangs.
    timeout --foreground 1h "$1/debug/tenonPackageTests.xctest" --testing-library swift-testing \
        "${@:2}"
}

# Whether the program $1 can plant faults. Prints "yes" or "no", and fails if it cannot tell.
can_plant_faults() {
    nm "$1" | awk '/plantedFault/ { found = 1 } END { if (!NR) exit 1; print found ? "yes" : "no" }'
}
