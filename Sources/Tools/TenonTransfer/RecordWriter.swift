internal import TenonCore
internal import TenonText

/// Writes the records of an export. Each format holds all bytes, and lifetimes.
package struct RecordWriter {
    private let format: TransferFormat
    private let omitsKeys: Bool
    private var isFirst = true
    /// The number of TSV lines with more than two cells.
    private var widenedLines = 0

    /// - Parameter omitsKeys: whether the values are the records of a table, which contain their
    ///   IDs. They must be JSON on one line, and so must the format.
    package init(_ format: TransferFormat, omitsKeys: Bool = false) {
        self.format = format
        self.omitsKeys = omitsKeys
    }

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
            writeObject(of: record, to: &output)
            output.append(.lineFeed)
        case .json:
            output += (isFirst ? "\n" : ",\n").utf8
            writeObject(of: record, to: &output)
        }
        isFirst = false
    }

    private func writeObject(of record: TransferRecord, to output: inout [UInt8]) {
        guard !omitsKeys else { return output += record.value.array }
        var members = [JSON.Member("key", bytes: record.key), .init("value", bytes: record.value)]
        if let time = record.expiryText { members.append(.init("expiresAt", .string(time))) }
        JSON.object(members).write(to: &output)
    }
}
