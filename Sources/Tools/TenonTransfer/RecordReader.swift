package import TenonText

/// Reads the records of a file from a stream of bytes.
///
///     var reader = RecordReader(options)
///     for piece in pieces + [[]] {
///         handle(try reader.read(piece))
///         while reader.isPaused { handle(try reader.resume()) }
///     }
package struct RecordReader {
    /// The largest text of a record, in bytes. The largest value fits, even as `\u00XX` escapes.
    static let recordBytesMax = 64 << 20
    /// The size of the *sample*, in bytes: the start of a file that decides how the file is read.
    static let sampleBytes = 64 << 10

    private static let foreignFiles: [(start: [UInt8], problem: String)] = [
        ([0x1F, 0x8B], "the file is compressed: use `zcat FILE | tenon import -`"),
        ([0x50, 0x4B, 3, 4], "the file is a workbook or a ZIP archive: save the table as CSV"),
        ([0xD0, 0xCF, 0x11, 0xE0], "the file is a workbook: save the table as CSV"),
        (Array("--\n-- PostgreSQL database".utf8), postgresDump),
        (Array("PGDMP".utf8), postgresDump),
        (Array("toc.dat\0".utf8), postgresDump),
        (Array("PGCOPY\n".utf8), postgresDump),
        (Array("-- MySQL dump".utf8), mysqlDump),
        (Array("-- MariaDB dump".utf8), mysqlDump),
        (Array("/*M!999999".utf8), mysqlDump),
        (Array("SQLite format 3\0".utf8), "the file is a database of SQLite: save a table as CSV"),
        (Array("REDIS00".utf8), "the file is a snapshot of Redis: save its keys as JSON"),
    ]
    private static let postgresDump =
        #"the file is a script or an archive of PostgreSQL: write one table with `\copy TABLE to "#
        + "FILE`, and use --dialect postgres"
    private static let mysqlDump =
        "the file is a script of MySQL: write one table with `SELECT … INTO OUTFILE`, and use "
        + "--dialect mysql"

    private let options: ReadOptions
    /// The bytes that have arrived before the choice of a parser.
    private var start: [UInt8] = []
    private var sampleEnd = SampleEnd()
    private var decoder: TextDecoder?
    private var evidence: UTF8Evidence?
    private var isAtEnd = false
    private var parser: (any RecordParser)?
    private var findings = Findings()

    package init(_ options: ReadOptions) { self.options = options }

    /// Reads the next piece. An empty piece marks the end of the file.
    ///
    /// - Throws: ``InputError`` if the rest of the file cannot be read.
    package mutating func read(_ piece: [UInt8]) throws(InputError) -> [Finding] {
        let isLast = piece.isEmpty
        var rest = piece
        isAtEnd = isLast
        if parser == nil {
            start += piece
            let found = sampleEnd.find(in: start, options)
            guard let end = found ?? (isLast ? start.count : nil) else { return [] }
            rest = Array(start[end...])
            let text = try chooseParser(for: Array(exchange(&start, with: [])[..<end]))
            try parser?.read(text, isLast: false, into: &findings)
        }
        try evidence?.read(rest, isSample: false, isLast: isLast, into: &findings)
        return try parse(decoder?.decode(rest, isLast: isLast) ?? rest)
    }

    /// Whether the last piece has more findings. Under a wide header, short rows give large
    /// records, so they arrive in portions.
    package var isPaused: Bool { parser?.isPaused == true }

    /// Returns the next findings of the last piece.
    package mutating func resume() throws(InputError) -> [Finding] { try parse([]) }

    private mutating func parse(_ text: [UInt8]) throws(InputError) -> [Finding] {
        try parser?.read(text, isLast: isAtEnd, into: &findings)
        if isAtEnd, !isPaused { findings.finish() }
        return findings.take()
    }

    /// Chooses the decoder and the parser, and returns the sample as the parser's input.
    private mutating func chooseParser(for sample: [UInt8]) throws(InputError) -> [UInt8] {
        let encoding = TextDecoder.encoding(of: sample, named: options.encoding)
        // The first key of an export can look like the start of any other file.
        let isExport = options.encoding == nil && TSVEvidence(sample, options).isDeclaredExport
        if !isExport {
            if let foreign = Self.foreignFiles.first(where: { sample.starts(with: $0.start) }) {
                throw InputError(foreign.problem)
            }
            if let encoding {
                decoder = try TextDecoder(encoding: encoding)
                evidence = UTF8Evidence(
                    against: encoding, isConfirmed: options.accepted.contains(.encoding))
                try evidence?.read(sample, isSample: true, isLast: false, into: &findings)
            }
        }
        var text = decoder?.decode(sample, isLast: false) ?? sample
        let hasMark = text.starts(with: TextDecoder.mark)
        if hasMark, decoder != nil { text.removeFirst(TextDecoder.mark.count) }
        if try TSVEvidence(text, options).choosesExport(isConverted: decoder != nil, &findings) {
            parser = ExportedTSVParser(options)
            return text
        }
        if hasMark, decoder == nil { text.removeFirst(TextDecoder.mark.count) }
        if let json = try JSONRecordParser(sample: text, options) {
            parser = json
        } else if sample.count == SampleEnd.bytesMax, !text.contains(where: \.isLineEnd) {
            throw InputError(
                line: 1, "the line has over \(SampleEnd.bytesMax) bytes: name the --format")
        } else {
            parser = try TableParser(sample: text, options, &findings)
        }
        return text
    }
}

/// The search for the end of the sample.
private struct SampleEnd {
    /// A single line is cut here. The longest line of a TSV export is shorter.
    static let bytesMax = 9 << 20

    private var searched = RecordReader.sampleBytes

    /// Returns the length of the sample; nil if more bytes are needed.
    mutating func find(in start: [UInt8], _ options: ReadOptions) -> Int? {
        guard start.count >= RecordReader.sampleBytes else { return nil }
        let isTSV = options.likelyFormat == .tsv
        let isTable = isTSV || options.likelyFormat == .csv
        let isJSON = options.describesJSON || options.likelyFormat != nil && !isTable
        let head = start.prefix(RecordReader.sampleBytes)
        let tabs = head.prefix { $0 != .lineFeed }.count { $0 == .tab }
        let mayBeExport = tabs <= TabSeparated.tabsMax && (tabs > 0 || isTSV)
        // JSON may have no line end at all. A table needs whole lines, since one is its header.
        let opening = head.first { $0 > .space && $0 < 0x80 }
        let opensJSON = opening == UInt8(ascii: "[") || opening == UInt8(ascii: "{")
        if !mayBeExport, isJSON || opensJSON && !isTable { return RecordReader.sampleBytes }
        let bounded = start.prefix(Self.bytesMax)
        let end = bounded.dropFirst(searched).firstIndex {
            $0 == .lineFeed || $0 == .carriageReturn && !mayBeExport
        }
        if let end { return end + 1 }
        searched = start.count
        return bounded.count == Self.bytesMax ? bounded.count : nil
    }
}
