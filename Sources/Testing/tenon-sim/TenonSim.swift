// # tenon-sim
//
// ## Purpose
//
// `tenon-sim` is the command line of the simulator. The module `TenonSimulator` runs a whole
// cluster in one thread under virtual time. This module starts the runs, distributes seeds over
// child processes, and reports failures.
//
// ## Inputs
//
// - A seed (`--seed 42`) or a range of seeds (`--seeds 1..5000`), and optionally a scenario.
// - Replay files. Each file names a scenario and a seed, and lists the setting and the faults.
// - Recorded histories of simulations and drills, for `tenon-sim check`.
// - A planted fault (`--plant`), in debug builds and with the package trait `PlantedFaults`.
//
// ## Outputs
//
// - Results on standard output, as text or as JSON (`--json`). Progress goes to standard error.
// - One replay file per failure of a sweep, in the folder `tenon-sim-failures`.
// - The exit code: 0 if all checks passed, 1 if a check or the command failed, 64 for wrong usage.
//
//     Sweep ─▶ WorkerPool ─▶ child processes `tenon-sim worker` ─▶ RunRecord, one line per seed
//                                                                     │
//                                                                     ▼ if a check failed
//              replay file ◀─ child processes `tenon-sim replay` ◀─ Shrink
//
// ## Invariants
//
// - Two runs of the same build with the same seed and options are equal, and print the same
//   `trace`.
// - Sweeps run each seed in a child process. A trap of the engine ends only that process, and the
//   sweep reports the trap as a failure.
// - A shortened replay file fails the same check as the original run.
// - Child processes plant the same fault as their parent.
// - `planted` counts a failure only if the seed passes without the planted fault.
//
// ## Where to read first
//
// - `Run.swift`: the commands `run` and `replay`, which run the simulation in the same process.
// - `RunRecord.swift`: the result of one run, which all commands that run seeds share.
// - `Sweep.swift`: the loop over many seeds, and the report.
// - `Shrink.swift`: the search for the few faults that still cause a failure.
// - `Planted.swift`: the proof that each check can fail.
// - `Docs/Concepts/Simulation.md`: scenarios, settings, checks and planted faults.

import ArgumentParser

@main
struct TenonSim: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tenon-sim",
        abstract: "Runs whole Tenon clusters in a simulated world, from seeds that replay.",
        discussion: """
            The simulated nodes are the real engine; clocks, randomness, disks and the network are \
            not. One seed decides everything: the load, the faults and all timings. After every \
            step the safety properties of consensus and durability are checked, at the end \
            everything that clients saw.

            Exit codes: 0 done, 1 a check failed, 64 usage.

            EXAMPLES
              tenon-sim run --seed 42 --scenario everything
              tenon-sim sweep --seeds 1..5000 --minutes 3 --jobs 2
              tenon-sim replay tenon-sim-failures/everything-42.replay --trace
              tenon-sim check history.ndjson
            """,
        subcommands: [
            Run.self, Sweep.self, Replay.self, CheckHistory.self, List.self, Worker.self,
        ] + planted)

    private static var planted: [any ParsableCommand.Type] {
        #if PLANTED_FAULTS
            [Planted.self]
        #else
            []
        #endif
    }
}
