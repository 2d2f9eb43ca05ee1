internal import TenonText

/// Cuts a stream into JSON objects: the elements of arrays, or objects that follow each other.
struct JSONSplitter: PassageSplitter {
    /// The place between two objects.
    private enum Place { case outside, arrayStart, afterElement, afterComma }

    private let skippedLines: Int
    private var counter = LineCounter()
    private var place = Place.outside
    private var object = Passage(text: [], line: 1)
    /// The number of open braces.
    private var depth = 0
    private var isInString = false
    private var isEscaped = false
    private var search: MemberSearch?

    /// - Parameter member: the name of the arrays with the objects; nil for the outermost level.
    init(skipping skippedLines: Int, member: String?) {
        self.skippedLines = skippedLines
        search = member.map(MemberSearch.init)
    }

    mutating func split(_ piece: [UInt8], isLast: Bool) throws(InputError) -> [Passage] {
        var objects: [Passage] = []
        for byte in piece {
            let line = counter.count(byte)
            if depth > 0 {
                takeInsideObject(byte)
                if depth == 0 { objects.append(object) }
            } else if search != nil, place == .outside, line > skippedLines {
                if search?.opensRecords(byte) == true { try takeBetweenObjects(byte, line: line) }
            } else if !byte.isBlank, line > skippedLines {
                try takeBetweenObjects(byte, line: line)
            }
        }
        try InputError.checkLength(object.text.count, line: object.line)
        if isLast, let search, !search.hasFound {
            throw InputError(
                "no array is called \(search.name.cited): give --records its last name")
        }
        guard !isLast || depth == 0 && place == .outside && search?.depth ?? 0 == 0 else {
            throw InputError(
                line: object.line, "the file ends within an object or an array, so it is incomplete"
            )
        }
        return objects
    }

    private mutating func takeInsideObject(_ byte: UInt8) {
        object.text.append(byte)
        guard !exchange(&isEscaped, with: false) else { return }
        switch Unicode.Scalar(byte) {
        case "\"": isInString.toggle()
        case "\\": isEscaped = isInString
        case "{" where !isInString: depth += 1
        case "}" where !isInString: depth -= 1
        default: break
        }
    }

    private mutating func takeBetweenObjects(_ byte: UInt8, line: Int) throws(InputError) {
        switch Unicode.Scalar(byte) {
        case "[" where place == .outside: place = .arrayStart
        case "]" where place != .outside: place = .outside
        case "," where place == .afterElement: place = .afterComma
        case "{" where place != .afterElement:
            (object, depth) = (Passage(text: [byte], line: line), 1)
            if place != .outside { place = .afterElement }
        default:
            let expected = place == .afterElement ? "a comma" : "a JSON object"
            throw InputError(
                line: line,
                "\([byte].lossyText.cited) stands in the place of \(expected): correct the file, "
                    + "or use --format or --skip-lines")
        }
    }
}
