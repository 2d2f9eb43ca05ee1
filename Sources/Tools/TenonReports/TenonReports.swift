// TenonReports: documents that people file, and their evidence.
//
// - `Markup`, `ReportPage`, `ReportTable`: one self-contained HTML page, in which text stays text.
// - `ClusterFacts`: the cluster, releases, operator and policies that every report names.
// - `SignedResult`: the result of a drill or verification in the audit log.
// - `StateReport`: the claims of `tenon report`, as a pure function of `StateEvidence`.
//
// TenonDrillSuite builds the report of a drill from the first two parts.
