// # TenonReports
//
// ## Purpose
//
// Documents that people file, and their evidence. TenonDrillSuite builds the page of a drill from
// these parts, and `tenon report` the state of a cluster.
//
// ## Invariants
//
// - A page has no scripts, and loads nothing. Names and commands stay text.
// - Each claim names its evidence, or says that it has none.
// - A result counts as signed only after the signature of its audit record was checked.
//
// ## Where to read first
//
// - `Markup`, `ReportPage`: the HTML.
// - `ClusterFacts`: the cluster, releases, operator and policies that a report names.
// - `DrilledLoss`: the place and the steps of a drill, as the name of its result.
// - `SignedResult`: the result of a drill or verification in the audit log.
// - `StateReport`: the claims of `tenon report`, as a pure function of `StateEvidence`.
