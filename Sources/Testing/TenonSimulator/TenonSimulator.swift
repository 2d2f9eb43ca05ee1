// ## Purpose
//
// This module runs a whole cluster in one thread under virtual time, while faults happen.
// A seed decides every message, crash and disk error, so every failure can be replayed.
// The nodes run the code of production; only clocks, random numbers, disks and networks are
// simulated.
//
// ```
// scenario ─┬─▶ FaultSchedule ─▶ ScheduleRunner ───┐ faults
// and seed  └─▶ Workload ──────▶ SimulatedClient ─┤ requests
//                                                 ▼
//                            SimulatedCluster: events, nodes, disks, links
//                                   │ every step           │ answers
//                                   ▼                      ▼
//                              StepChecker         history of the Workload
//                                   └───────────┬──────────┘
//                                               ▼
//                                       SimulationReport
// ```
//
// ## Inputs
//
// - A `Scenario` and a seed, or a `ReplayFile` of an earlier failure.
// - The engine: TenonNode with its Raft groups, log and stores.
//
// ## Outputs
//
// - A `SimulationReport` with the first failed check, the history of all calls, and the marks that
//   the run has reached.
// - The `ReplayFile` that repeats the run. `tenon-sim` saves this file after a failure.
//
// ## Invariants
//
// - Equal inputs give equal runs. `SimulationReport.trace` is a digest of all steps, which shows a
//   difference.
// - Checks only observe. They never change the cluster or its random numbers.
// - A schedule contains only faults that a correct cluster survives. For example, disks lose data
//   on a minority of the nodes, and some faults keep a distance from each other (Rules I2, L2).
// - Faults end with the load; only an `ambush` can strike up to six seconds later. Then every
//   tablet accepts a write within 10 s, and all undamaged replicas become equal (Rule S5).
// - A check that cannot fail proves nothing. Planted faults break rules of the engine on purpose,
//   and the checks must find them (`tenon-sim planted`).
//
// ## Where to read first
//
// - `Simulation/Simulation.swift`: a run from the first start to the final checks.
// - `SimulatedCluster/SimulatedCluster.swift`: virtual time, and the steps between node and disk.
// - `Checks/Check.swift`: all properties that are checked after each step, with their rules.
// - `Faults/Fault.swift`: all faults, and how each fault ends.
// - `Simulation/ScenarioCatalogue.swift`: the scenarios, which combine nodes, load and faults.
// - `Workloads/CounterScript.swift`: a short example of a workload.
//
// `Docs/Concepts/Simulation.md` explains how to run the simulator and how to extend it.
