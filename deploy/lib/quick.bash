# shellcheck shell=bash
# The default plan of deploy/test. It adds tests to the unoptimised build of deploy/try.
# An unoptimised engine is many times slower, so the tests that compute for long skip themselves.

readonly quick_modules=(Core Raft Log Store Placement Wire KV Directory Text Client Memory)

# Prints the file $2 of the test target $1, and the target's files without tests, for TENON_TESTS.
with_support() {
    echo "$1/$2"
    (cd Tests && grep --recursive --files-without-match --include '*.swift' @Test "$1")
}

# Prints the tests to build, for TENON_TESTS.
quick_tests() {
    printf 'Tenon%sTests\n' "${quick_modules[@]}"
    echo TidyTests
    with_support EndToEndTests FailoverTests.swift
}

build_quick() {
    local product
    TENON_TESTS=$(quick_tests)
    export TENON_TESTS
    for product in tenon tenonPackageTests tenon-sim; do
        tuned_swift build "${quick_flags[@]:?}" --product "$product"
    done
}

# These tests run as under a plain `swift test`: in one process, with the program of their build.
# No lane yields the processors, because it would then never end beside other busy programs.
quick_swift_tests() {
    unset TENON_BINARY TENON_SLOW_TESTS
    step "test the engine, the client and a failover" run_tests "${quick:?}"
}

quick_simulation() {
    step "simulate a cluster under faults" "$quick/debug/tenon-sim" run --scenario bench --seed 1
}

test_quickly() {
    step "lint the changed files" deploy/lint --changed
    step "build the tests and the simulator" build_quick
    side_by_side quick_swift_tests quick_simulation
}

name_omissions() {
    cat << END

Only deploy/test --all runs:
- the lint of unchanged files
- the long random and exhaustive tests of the engine and the client: their log says "skipped"
- $(omitted_targets | paste --serial --delimiters ' ' | fold --spaces --width 96 | sed '2,$s/^/  /')
- the release program: EndToEndTests, drills, the documents' commands, HTTP, etcd and golden files
- the simulator: sweeps, known failures and planted faults
- the examples, the interfaces of all releases, the client's documentation, and the scripts' tests
END
}

omitted_targets() {
    (cd Tests && printf '%s\n' Tenon*Tests) | grep --invert-match --line-regexp -F "$(quick_tests)"
}
