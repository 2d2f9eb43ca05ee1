# shellcheck shell=bash
# The default plan of deploy/test. It adds tests to the unoptimised build of deploy/try.
# An unoptimised engine is many times slower, so the plan omits the tests that compute for long.

readonly quick_modules=(Core Raft Log Store Placement Wire KV Directory Text Client Memory)
# The test files that compute for long without optimisation. A test's identifier names its file.
slow_tests='Raft.*/(RandomSchedule|SurvivalBruteForce|WitnessSurvival|WrongMessage)'
slow_tests+='|Log.*/(Log(Crash|Encryption|Model|Pieces)|SegmentAudit|TornSegmentStart)'
slow_tests+='|Store.*/(Garbage|MemtableTree|MiddleKey|SteadyWrites|Store(Behaviour|Crash|Model))'
slow_tests+='|KV.*/(Bound|ChangeMap|Model|ReadCost|SlicedFlush|WriteCost)'
slow_tests+='|Placement.*/(Copyset|Host|LoadBalance)|Directory.*/OrderProperty|Wire.*/AccessModel'
slow_tests+='|Client.*/(Reach|RollCall)'
readonly slow_tests="^Tenon($slow_tests)Tests\\.swift"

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

quick_waiting() {
    step "test the client" run_tests "${quick:?}" --filter "${waiting:?}" --skip "$slow_tests"
    TENON_BINARY=${root:?}/$quick/debug/tenon \
        step "kill the leader of three nodes" run_tests "$quick" --filter "${processes:?}"
}

quick_computing() {
    yield_processors
    step "test the engine and the source tree" \
        run_tests "$quick" --skip "$processes" --skip "$waiting" --skip "$slow_tests"
}

quick_simulation() {
    yield_processors
    step "simulate a cluster under faults" "$quick/debug/tenon-sim" run --scenario bench --seed 1
}

test_quickly() {
    step "lint the changed files" deploy/lint --changed
    step "build the tests and the simulator" build_quick
    side_by_side quick_waiting quick_computing quick_simulation
}

name_omissions() {
    cat << END

Only deploy/test --all runs:
- the lint of unchanged files
- the long random and exhaustive tests of the engine and the client: see deploy/lib/quick.bash
- $(omitted_targets | paste --serial --delimiters ' ' | fold --spaces --width 96 | sed '2,$s/^/  /')
- the release program: EndToEndTests, drills, the documents' commands, HTTP, etcd and golden files
- the simulator: sweeps, known failures and planted faults
- the examples, the interfaces of all releases, the client's documentation, and the scripts' tests
END
}

omitted_targets() {
    (cd Tests && printf '%s\n' Tenon*Tests) | grep --invert-match --line-regexp -F "$(quick_tests)"
}
