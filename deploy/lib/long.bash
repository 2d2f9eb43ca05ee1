# shellcheck shell=bash
# The parts of `deploy/test --long`: all checks that `--all` omits. Each part builds what it needs.
# The parts run one after another, because many of them judge real time.

# shellcheck disable=SC2034 # deploy/test reads it.
readonly long_parts=(thread address fuzz s3 vault kubernetes patroni clients traits packages
    platforms benchmarks cost hosts network drills verdicts responsiveness aging growth large soak
    systemd kubelet models mutants layouts sweep)

# Runs the command $@ with the release program as its last argument.
with_release() {
    build_release
    "$@" "${tenon:?}"
}

long_thread() { test_sanitized thread; }
long_address() { test_sanitized address; }

long_fuzz() { step "fuzz the parsers" Tests/Fuzz/run; }

long_s3() { step "restore from a real S3 server" Tests/S3/run; }
long_vault() { step "keep the master key in Vault" Tests/Vault/run; }
long_kubernetes() {
    step "run Kubernetes on the gateway" Tests/Etcd/run kubernetes
    step "run the preflight of kubeadm" Tests/Etcd/run kubeadm
}
long_patroni() { step "run Patroni on the gateway" Tests/Etcd/run postgres; }

long_clients() {
    step "use HTTP from other languages" Tests/HTTP/run clients
    step "use clients from the OpenAPI document" Tests/HTTP/run generated
}

# A trait changes the flags of all modules, so these tests have their own build of the client.
long_traits() {
    TENON_TESTS=$(with_support TenonClientTests TraitTests.swift) \
        step "build the client with its traits" tuned_swift build --scratch-path .build-traits \
        --traits Tracing,ServiceLifecycle,Configuration "${cheapest[@]:?}" \
        --explicit-target-dependency-import-check error --product tenonPackageTests
    step "test the traits of the client" run_tests .build-traits --filter TraitTests
}

long_packages() {
    step "install the package and the image" Tests/Package/run
    step "build programs from a git URL" Tests/Package/client
    step "install the wheel and the jar" Tests/Clients/run packages
}

long_systemd() { step "deploy with Ansible on real systemd" Tests/Deploy/run; }

long_kubelet() {
    step "deploy on real kubelets" Tests/Deploy/kubelet
    step "start the released manifests" Tests/Deploy/kubelet released
}

long_platforms() { step "check other platforms" with_release Tests/Platforms/run; }
long_benchmarks() { step "build the benchmarks" tuned_swift build --package-path Benchmarks; }
long_cost() { step "count the cost of operations" Benchmarks/cost; }

long_hosts() {
    step "drill five hosts, with all controls" Tests/Hosts/run
    step "run the example of a drill" Tests/Hosts/with Examples/drill/lose-city shanghai
}

long_network() {
    step "drill a kernel network" deploy/drills/network
    step "fill a line without flow control" deploy/drills/network --negative-control
}

long_drills() {
    step "run all drills and their controls" deploy/drills/all
    step "run all scenarios under each drill" deploy/drills/all --scenarios
    step "flood a node with connections" Benchmarks/flood
    step "drill a pair as a deployed one" deploy/drills/deployed-pair
    step "run the controls of these drills" deploy/drills/deployed-pair --negative-control
    step "test a pair with other features" Tests/Standby/run
    step "drill the recovery key" deploy/drills/recovery-key
    step "run the control of the recovery key" deploy/drills/recovery-key --negative-control
    step "draw operators' steps with keys" Tests/Custody/run
    step "drill the gateway" deploy/drills/gateway
    step "run the control of the gateway" deploy/drills/gateway --negative-control
    step "drill a migration from etcd" deploy/drills/migrate
}

long_verdicts() { step "tell slow nodes from a paused machine" Tests/Verdicts/run; }

long_responsiveness() {
    step "check the bounds for speed" Benchmarks/responsiveness
    step "time new watches beside etcd" Tests/Etcd/run new_watches
}

long_aging() { step "check that costs follow the live data" Benchmarks/aging; }
long_growth() { step "check how costs grow with tablets and nodes" Benchmarks/growth; }
long_large() { step "fill a small node, and let a node miss writes" Benchmarks/large; }

long_soak() {
    step "try as a new user would" deploy/try
    step "soak three nodes" deploy/soak
}

long_models() { step "check the formal models in larger bounds" Tests/Models/run --long; }

long_layouts() {
    build_checked
    TENON_ALL_LAYOUTS=1 step "lose each site of each layout" \
        run_tests "${checked:?}" --filter LayoutSurvivalTests
}

long_mutants() { step "look for mutants that no test notices" Tests/Mutants/run; }

long_sweep() {
    build_checked
    step "replay all known failures" replay 1
    step "plant all faults" plant_faults 1
    step "sweep all scenarios" sweep 9999 --minutes 10
    step "sweep combinations for longer" sweep 9999 --minutes 10 --scenario combined
    step "sweep orders beside sick nodes" sweep 9999 --minutes 10 --scenario placement
}

# Runs the parts $@. After a failed part, the others still run.
test_long() {
    local part failed=() status
    for part in "$@"; do
        set +e
        (
            set -e
            trap stop_lanes EXIT
            "long_$part"
        )
        status=$?
        set -e
        [ $status -eq 0 ] || failed+=("$part")
    done
    [ ${#failed[@]} -eq 0 ] || fail "to repeat the failed parts: deploy/test --long ${failed[*]}"
}
