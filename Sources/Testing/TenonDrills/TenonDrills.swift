// # TenonDrills
//
// ## Purpose
//
// This library runs drills of your own as Swift tests. The nodes are processes of an installed
// `tenon`, so the library compiles no server. TenonDrillSuite has the built-in drills.
//
//     DrillLoad ─▶ client ─▶ ClientProxy ─▶ nodes ◀─ fault
//                                └─▶ TrafficHistory ─▶ DrillJournal ─▶ Drill.Report ◀─ PauseProbe
//
// ## Inputs
//
// - A `LocalCluster`, a closure for the load, and a closure for the fault.
//
// ## Outputs
//
// - `Drill.Report`: lost writes, stale reads, and the longest gap between writes.
//
// ## Invariants
//
// - The history comes from the traffic, so the load needs no change for a drill.
// - No pause of the machine excuses a lost write or a stale read.
//
// ## Where to read first
//
// - `Custom/Drill.swift`: the public interface, and the shortest complete drill.
// - `Load/DrillLoad.swift` and `Load/DrillJournal.swift`: the load and the record of all drills.
// - `Verdict/MachinePauses.swift`: the part of a measured time that a pause explains.
