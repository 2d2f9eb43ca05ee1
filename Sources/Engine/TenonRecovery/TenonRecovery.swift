// # TenonRecovery
//
// ## Purpose
//
// TenonRecovery repairs a cluster in which tablets have lost the majority of their voters for good.
// An operator runs `tenon recover` on the data folders of the remaining nodes, the *survivors*
// (Rule C10). The survivors must be stopped, and no running node uses this module.
//
//     on each survivor      data folder ──────▶ SurvivorReport.read ───▶ report
//     once                  all reports ──────▶ RecoveryPlan.make ─────▶ plan
//     on each survivor      plan, data folder ▶ FolderRecovery.apply ──▶ folder in the new epoch
//
// ## Inputs
//
// - The data folders of the survivors: identity, log, stores, and a copy of the directory.
// - The names of the lost nodes and the time of the loss, as the operator states them.
// - The tablets whose data the operator gives up, and the keyspaces that may be torn.
//
// ## Outputs
//
// - `SurvivorReport`: the replicas in a folder, with their logs' terms and their damage.
// - `RecoveryPlan`: for each tablet, the chosen copy, the new voters, and the time window in which
//   acknowledged writes may be lost. Also the tablets that need another recovery after the start,
//   and the transactions that may be left in only some of their tablets.
// - Changed data folders, with which the survivors start in the new epoch.
// - `RecoveryError`: the reason for a refusal, and the remedy.
//
// ## Invariants
//
// - A plan changes only tablets that have lost a voter and can no longer commit.
// - A tablet continues from the whole copy with the highest term, then the highest index. A witness
//   counts only if its log continues a copy with data. The chosen copy has every entry that another
//   whole copy with data knows to be committed (Docs/Design/Recovery.md).
// - A transaction over tablets stays whole, or is lost as a whole. Otherwise the plan names its
//   keyspace, which needs the operator's consent. For this, the plan may cut the chosen log.
// - The directory keeps the nodes, keyspaces and tablets of the newest copy that a survivor saved.
// - The time window contains every lost acknowledged write. This assumes that the stated time of
//   the loss is right, and that clocks differ by at most 500 ms (Rule S2).
// - The new epoch is higher than the old epoch. Nodes and clients then refuse all nodes of the old
//   epoch.
// - A node does not start while an unfinished plan is in its folder.
// - If a chosen copy has changed since its report, `FolderRecovery` refuses the plan before the
//   first step.
//
// ## Where to read first
//
// - `RecoveryPlan.swift`: the content of a plan.
// - `RecoveryPlan+Making.swift`: the choice of the copy and of the new voters.
// - `TransactionReview.swift`: the cuts and commits that keep transactions whole.
// - `FolderRecovery.swift`: the steps on a folder, and the effect of a crash in each step.
// - `SurvivorFolder+Reading.swift`: how damage in a log or store becomes a verdict.
