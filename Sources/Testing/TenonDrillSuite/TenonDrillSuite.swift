// # TenonDrillSuite
//
// ## Purpose
//
// A drill injects one fault into a cluster under load. The report says how long writes stopped, and
// whether an acknowledged write was lost.
//
// This module has the drills of `tenon drill run`, which use real processes. TenonDrills is the
// library below them.
//
//     DrillLoad ─▶ the drill's calls ─▶ nodes ◀─ the drill's fault
//                         └─▶ DrillJournal ─▶ the drill's figures and checks ─▶ DrillReport
//
// Most drills run rounds. They share their calls and their figures:
//
//     calls     StandardLoad ──▶ client ───────────────┐
//               DrillCounters ─▶ client ─▶ ClientProxy ─┼─▶ nodes ◀─ DrillFault
//               BusinessSuite ─▶ client ───────────────┘
//
//     figures   DrillJournal: all operations ──────────┐
//               LeaderWatch: all leaders ──────────────┼─▶ RoundRunner ─▶ RoundsFigures
//               PauseProbe: pauses of the machine ─────┤
//               BusinessVerdict: checked sums ─────────┘
//
// ## Inputs
//
// - A `DrillPlan` with its faults and bounds, a seed, and a `LocalCluster`.
//
// ## Outputs
//
// - `DrillReport`: the verdict, the JSON and the text of any drill.
// - `DrillFiling`: its files with the page and the picture, and their digests.
// - The history of all operations, for `tenon-sim check`.
//
// ## Invariants
//
// - Rounds use an open loop. Operations start at a fixed rate, and latencies count from the due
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
// - `DrillCatalogue.swift`: all scenarios, with their faults and bounds.
// - `DrillRunner.swift`: the cluster and the report of any built-in drill.
// - `RoundRunner.swift`: a round from the start of the load to the measured values.
// - `DrillFault.swift`: the injection of a fault, and the recovery of the cluster.
// - `Report/DrillReport.swift`: the checks, and the verdict that follows from them.
// - `RepairDrill.swift`: a short drill with calls of its own.
// - `RoundJudgement.swift`: the bounds that a round must keep.
//
// `Docs/Guides/Drills.md` explains how to run drills and how to write your own.
