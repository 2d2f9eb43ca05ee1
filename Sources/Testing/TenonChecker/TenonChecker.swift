// # TenonChecker
//
// ## Purpose
//
// TenonChecker decides whether a cluster has kept its promises.
// Clients record their operations as a *history*. The checkers look for an answer that no correct
// cluster could have given, and name the operations that prove the violation.
//
//                                     ┌──▶  VersionReplay   a whole tablet, in order of versions
//     simulation ──┐                  ├──▶  RegisterCheck   each key alone, in real time
//                  ├──▶  history  ────┤
//     drill ───────┘                  ├──▶  CounterCheck    sums of counters
//                                     ├──▶  TransactionCheck   cycles among transactions
//                                     └──▶  DrillMeasures   lost writes, stale reads, gaps
//
// ## Inputs
//
// - A list of `HistoryOperation`: requests and answers with times on one monotonic clock.
// - For counters and lost writes: the contents of the keys at the end of the run.
//
// ## Outputs
//
// - A `Verdict`: `holds`, `violated` with an explanation, or `undecided` with a reason.
// - The figures of a drill report.
//
// ## Invariants
//
// - A write of unknown outcome may take effect at any time after its request, or never.
//   So a checker reports a violation only if none of these cases explains the answers.
// - The bound of a search is never a proof: a search that reaches its bound is `undecided`.
// - Operations that overlap in time may have taken effect in any order.
// - Answers name the tablet and the version at which they were taken (Rule S7).
//   `VersionReplay` depends on these points, and `RegisterCheck` works without them.
// - The checkers are pure functions: equal histories have equal verdicts.
//
// ## Where to read first
//
// - `HistoryOperation.swift`: the record of an operation.
// - `Footprint.swift`: the facts about single keys that follow from an answer.
// - `Replay/VersionReplay.swift`: the check of whole tablets, and the treatment of unknown writes.
// - `RegisterCheck.swift` and `RegisterSearch.swift`: the search for a linearizable order.
// - `AgingLoad.swift`: loads whose correct content follows from the number of their writes.
// - `DrillMeasures.swift`: the definitions of lost writes, stale reads and gaps.
