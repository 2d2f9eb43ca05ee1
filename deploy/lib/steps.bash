# shellcheck shell=bash
# Runs the steps of deploy/test, and keeps their output and their times in the folder $logs.
#
# Bash ignores `set -e` in everything that `if`, `!`, `&&` or `||` calls, so a failure in the middle
# of a function would pass. Never call `step` or `side_by_side` in such a place.

logs=${logs:?name a folder for the logs}
lanes=()
# The only group of slow steps that runs; empty for all groups.
group=

# Runs the command $2… under the name $1. If the command fails, prints its output and exits.
step() {
    local name=$1 log=$logs/${1//[^A-Za-z0-9]/-}.log begin=$SECONDS status verdict=ok
    shift
    echo "started         $name"
    set +e
    (
        set -e
        "$@"
    ) < /dev/null > "$log" 2>&1
    status=$?
    set -e
    if [ $status -ne 0 ]; then
        verdict=FAILED
        # Thousands of passed tests would hide the failure.
        sed -E '/^[^ ]+ (Test|Suite) .* (started|passed after .* seconds)\.$/d' "$log" | tail -n 200
        echo "The whole output is in $log"
        first_failures "$log" "$name has exited with $status" >> "$logs/failures"
    fi
    printf '%-6s %5d s  %s\n' "$verdict" $((SECONDS - begin)) "$name" | tee -a "$logs/times"
    [ $status -eq 0 ] || exit 1
}

# Runs the step $2…, which belongs to the group $1.
step_of() {
    if [ "${group:-$1}" = "$1" ]; then step "${@:2}"; fi
}

# Prints the title $2, the first failed tests in the log $1, and the place of a crash.
first_failures() {
    echo "$2"
    grep --text --max-count 5 -E '^✘|Fatal error|Precondition failed' "$1" | cut -c 1-300 || true
    grep --text --max-count 1 --after-context 12 -E '^Thread .* crashed' "$1" | cut -c 1-300 || true
}

# Runs functions at the same time, waits for all of them, and fails if one of them has failed.
side_by_side() {
    local lane status=0
    # Each lane gets a process group, so that `stop_lanes` reaches its children.
    set -m
    for lane in "$@"; do
        "$lane" &
        lanes+=($!)
    done
    set +m
    for lane in "${lanes[@]}"; do wait "$lane" || status=1; done
    lanes=()
    return $status
}

# Ends the functions that `side_by_side` is waiting for.
stop_lanes() {
    local lane
    for lane in "${lanes[@]}"; do kill -- "-$lane" 2> /dev/null || true; done
}

# Leaves the calling lane only the processor time that no other lane wants.
yield_processors() { renice --priority 19 --pid "$BASHPID" > /dev/null; }

# Makes all later steps print their names and commands, and run nothing.
# shellcheck disable=SC2317,SC2329
only_print_steps() {
    step() { echo "$1: ${*:2}"; }
    side_by_side() { for lane in "$@"; do ("$lane"); done; }
}
