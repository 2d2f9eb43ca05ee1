// # TenonDrills
//
// ## Purpose
//
// A drill injects one fault into a cluster under load. The report says how long writes stopped, and
// whether an acknowledged write was lost.
//
// This module runs the drills of `tenon drill run`, and drills of your own as Swift tests. The
// nodes are real processes on this machine. TenonSimulator tests the same engine under virtual
// time.
//
//     load      DrillLoad ─────▶ client ───────────────┐
//               DrillCounters ─▶ client ─▶ ClientProxy ─┼─▶ nodes ◀─ DrillFault
//               BusinessSuite ─▶ client ───────────────┘
//
//     results   HistoryRecorder: all operations ───────┐
//               LeaderWatch: all leaders ──────────────┼─▶ DrillRunner ─▶ DrillReport
//               PauseProbe: pauses of the machine ─────┤
//               BusinessVerdict: checked sums ─────────┘
//
// ## Inputs
//
// - A `DrillPlan` with its faults and bounds, a seed, and a `LocalCluster`.
// - For a drill of your own: a closure for the load, and a closure for the fault.
//
// ## Outputs
//
// - `DrillReport`: the JSON of `tenon drill run --report`. Drills with homes also draw a picture.
// - The history of all operations, for `tenon-sim check`.
// - `Drill.Report`: the result of a drill of your own.
//
// ## Invariants
//
// - The load is an open loop. Operations start at a fixed rate, and latencies count from the due
//   time, so a stalled cluster cannot hide its delays.
// - A fault strikes while many writes are in flight, unless the round judges latency or strikes a
//   follower.
// - After each round, and again at the end, the drill reads the written keys. Each key must have
//   its newest acknowledged write, or a newer value. Only `majority-loss` may lose writes, within a
//   window that the recovery plan states.
// - An operation with an unknown outcome may have happened or not, and the checks accept both.
//   Counters show whether repeated writes run only once (Rule S3).
// - A round passes only with its times as measured. If a pause of the machine explains a missed
//   bound, the round is repeated. No pause excuses a lost write, a stale read or a broken history.
// - Each scenario names a planted fault (`DrillPlan.control`). On nodes with this fault, the drill
//   must fail. Otherwise, the drill proves nothing.
//
// ## Where to read first
//
// - `Custom/Drill.swift`: the public interface, and the shortest complete drill.
// - `DrillCatalogue.swift`: all scenarios, with their faults and bounds.
// - `DrillRunner.swift`: a round from the start of the load to the measured values.
// - `DrillFault.swift`: the injection of a fault, and the recovery of the cluster.
// - `Load/DrillLoad.swift`: the open loop.
// - `RoundJudgement.swift`: the bounds that a round must keep.
// - `Verdict/MachinePauses.swift`: the part of a measured time that a pause explains.
//
// `Docs/Guides/Drills.md` explains how to run drills and how to write your own.
