internal import TenonText

/// Cuts a stream of JSON objects into their members. Each passage is an object with one member.
struct MemberSplitter: PassageSplitter {
    private let skippedLines: Int
    private var counter = LineCounter()
    private var member = Passage(text: [], line: 1)
    /// The number of open braces and brackets.
    private var depth = 0
    private var isInString = false
    private var isEscaped = false

    init(skipping skippedLines: Int) { self.skippedLines = skippedLines }

    mutating func split(_ piece: [UInt8], isLast: Bool) throws(InputError) -> [Passage] {
        var members: [Passage] = []
        for byte in piece {
            let line = counter.count(byte)
            guard line > skippedLines, !byte.isBlank || !member.text.isEmpty else { continue }
            if depth == 0 {
                guard byte == UInt8(ascii: "{") else {
                    throw InputError(line: line, "--members needs a JSON object: omit the option")
                }
                depth = 1
            } else if depth == 1, !isInString, byte == .comma || byte == UInt8(ascii: "}") {
                if !member.text.isEmpty { members.append(endMember()) }
                if byte != .comma { depth = 0 }
            } else {
                if member.text.isEmpty { member = Passage(text: [UInt8(ascii: "{")], line: line) }
                take(byte)
            }
        }
        try InputError.checkLength(member.text.count, line: member.line)
        guard !isLast || depth == 0 else {
            throw InputError(
                line: member.line, "the file ends within an object, so it is incomplete")
        }
        return members
    }

    private mutating func endMember() -> Passage {
        Passage(text: exchange(&member.text, with: []) + [UInt8(ascii: "}")], line: member.line)
    }

    private mutating func take(_ byte: UInt8) {
        member.text.append(byte)
        guard !exchange(&isEscaped, with: false) else { return }
        switch Unicode.Scalar(byte) {
        case "\"": isInString.toggle()
        case "\\": isEscaped = isInString
        case "{" where !isInString, "[" where !isInString: depth += 1
        case "}" where !isInString, "]" where !isInString: depth = max(1, depth - 1)
        default: break
        }
    }
}
