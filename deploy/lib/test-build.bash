# shellcheck shell=bash
# Builds and runs the Swift tests. Needs common.bash. The current folder must be the repository.

# The flags of a debug build whose backtraces name lines.
readonly whole_modules=("${one_run_each[@]:?}" -Xswiftc -gline-tables-only)

# The checked build has an optimised engine with all invariants and planted faults.
readonly checked=.build-checked

# Runs `swift $1` on the checked build. Different flags would compile everything again.
swift_checked() {
    use_frontend
    tuned_swift "$1" "${whole_modules[@]}" --traits PlantedFaults --scratch-path "$checked" \
        "${frontend_flags[@]:?}" --explicit-target-dependency-import-check error "${@:2}"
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
