internal import TenonText

/// Writes the records of an export. Each format holds all bytes, and lifetimes.
package struct RecordWriter {
    private let format: TransferFormat
    private var isFirst = true
    /// The number of TSV lines with more than two cells.
    private var widenedLines = 0

    package init(_ format: TransferFormat) { self.format = format }

    /// The bytes before the first record.
    package var opening: [UInt8] {
        switch format {
        case .csv: ExportedCSV.opening
        case .json: Array("[".utf8)
        case .tsv, .ndjson: []
        }
    }

    /// The bytes after the last record.
    package var closing: [UInt8] { format == .json ? Array("\n]\n".utf8) : [] }

    /// A warning for scripts that expect two cells in each line of TSV; nil if they are right.
    package var warning: String? {
        guard widenedLines > 0 else { return nil }
        return "\(widenedLines) of the lines have a further cell, expiresAt or encoding: a value "
            + "ends at the second tab; --no-ttl omits expiresAt"
    }

    /// Appends a record to `output`.
    package mutating func write(_ record: TransferRecord, to output: inout [UInt8]) {
        switch format {
        case .csv: ExportedCSV.write(record, to: &output)
        case .tsv:
            if TabSeparated.write(record, to: &output) { widenedLines += 1 }
        case .ndjson:
            object(of: record).write(to: &output)
            output.append(.lineFeed)
        case .json:
            output += (isFirst ? "\n" : ",\n").utf8
            object(of: record).write(to: &output)
        }
        isFirst = false
    }

    private func object(of record: TransferRecord) -> JSON {
        var members = [JSON.Member("key", bytes: record.key), .init("value", bytes: record.value)]
        if let time = record.expiryText { members.append(.init("expiresAt", .string(time))) }
        return .object(members)
    }
}
