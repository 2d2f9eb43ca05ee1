// # TenonHistory
//
// ## Purpose
//
// This module writes histories to files, and reads them. A history lists the operations of a run
// with their times and answers. A checker can then verify the run later, or on another machine.
//
//     drill, simulation ─▶ [HistoryOperation] ─▶ HistoryFile.encode ─▶ history file
//     history file ─▶ HistoryFile.decode ─▶ [HistoryOperation] ─▶ tenon-sim check
//
// ## Inputs
//
// - Operations of the type `HistoryOperation`, which TenonChecker defines.
// - The bytes of a history file.
//
// ## Outputs
//
// - The bytes of a history file: a JSON object for each operation, on a line of its own.
// - Operations, or a `HistoryError` with the number of the invalid line.
//
// ## Invariants
//
// - Later versions add fields, but do not change existing fields. Readers ignore unknown fields.
// - Each answer names its tablet and version, so that a checker can replay a tablet (Rule S7).
// - A line has at most 16 MiB. Readers refuse longer lines.
// - A line that was cut is refused, and never read as another operation.
//
// ## Where to read first
//
// - `HistoryLine.swift`: all fields of a line.
// - `HistoryFile.swift`: the functions for whole files.
// - `HistoryPart.swift`: the objects within a line, such as the steps of transactions.
