// # TenonTransfer
//
// ## Purpose
//
// This module reads and writes the files of `tenon import` and `tenon export`. It opens no file,
// and talks to no cluster.
//
//     bytes ─▶ TextDecoder ─┬─▶ LineSplitter ─▶ ExportedTSVParser ─┬─▶ Findings
//                           ├─▶ RowSplitter ──▶ TableParser ───────┤
//                           └─▶ JSONSplitter ─▶ JSONRecordParser ──┘
//
// ## Inputs
//
// - The bytes of a file in pieces of any size, and the user's `ReadOptions`.
// - The records of an export.
//
// ## Outputs
//
// - Records, invalid lines, doubts and notes, each with its line number.
// - The bytes of an export.
//
// ## Invariants
//
// - With the name of its format, each export reads back byte for byte.
// - The start of a file decides how the whole file is read. The size of the pieces has no effect.
// - If a file can have two meanings, a doubt or an error names the option that decides.
// - A doubt arrives before the record that it concerns.
// - The memory depends on the longest record, and not on the size of the file.
//
// ## Where to read first
//
// - `RecordReader.swift`: the choice of the encoding and of the format.
// - `Lines/TSVEvidence.swift`: the difference between an export and a spreadsheet's TSV.
// - `Tables/TableSample.swift`: the search for the delimiter and the header.
// - `Tables/RowJudge.swift`: the difference between a record, a note and a damaged row.

/// The file formats of imports and exports.
package enum TransferFormat: String, CaseIterable, Sendable {
    case csv
    case tsv
    /// JSON Lines: one object in each line.
    case ndjson
    /// An array of objects.
    case json

    /// Reads the name of a format or the extension of a file; nil for any other text.
    package init?(name: String) {
        let name = name.lowercased()
        self.init(rawValue: name == "jsonl" ? "ndjson" : name)
    }
}
