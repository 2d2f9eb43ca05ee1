internal import TenonText

/// The text of one record, and the line in which the text begins.
struct Passage {
    var text: ArraySlice<UInt8>
    var line: Int
}

/// Cuts a stream into passages.
protocol PassageSplitter {
    /// Returns the passages that end in this piece.
    mutating func split(_ piece: [UInt8], isLast: Bool) throws(InputError) -> [Passage]
}

/// Cuts a stream into lines.
struct LineSplitter: PassageSplitter {
    private let skippedLines: Int
    /// The second character that ends a line, beside the line feed.
    private let otherEnd: UInt8
    private var unfinished: [UInt8] = []
    private var line = 1
    private var lastEnd = UInt8.lineFeed

    init(skipping skippedLines: Int, endsAtCarriageReturn: Bool) {
        self.skippedLines = skippedLines
        otherEnd = endsAtCarriageReturn ? .carriageReturn : .lineFeed
    }

    mutating func split(_ piece: [UInt8], isLast: Bool) throws(InputError) -> [Passage] {
        var (lines, rest) = ([Passage](), piece[...])
        let search = ByteSearch(for: .lineFeed, otherEnd)
        while case let end = search.index(in: rest, from: rest.startIndex), end < rest.endIndex {
            var text = rest[..<end]
            if !unfinished.isEmpty { text = ArraySlice(exchange(&unfinished, with: []) + text) }
            let endsPair = text.isEmpty && lastEnd == .carriageReturn && rest[end] == .lineFeed
            if !endsPair { add(text, to: &lines) }
            lastEnd = rest[end]
            rest = rest[(end + 1)...]
        }
        unfinished += rest
        try InputError.checkLength(unfinished.count, line: line)
        if isLast, !unfinished.isEmpty { add(unfinished[...], to: &lines) }
        return lines
    }

    private mutating func add(_ text: ArraySlice<UInt8>, to lines: inout [Passage]) {
        if line > skippedLines { lines.append(Passage(text: text, line: line)) }
        line += 1
    }
}
