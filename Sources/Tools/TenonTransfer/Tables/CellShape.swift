/// The form of a cell, in any language. It serves only to compare rows: no cell is converted.
struct CellShape {
    enum Kind: Int, CaseIterable {
        /// An empty cell, or a sign for one, such as `--` or `N/A`.
        case blank
        case integer, decimal
        /// Groups of digits, as in a date or a time.
        case date
        /// Digits with letters, such as `INV-17` or `3 Jan 2026`.
        case code
        case words
    }

    /// The number of bytes that decide the kind.
    private static let bytesMax = 64
    /// The most digits of an amount, and the most behind its decimal mark.
    private static let (digitsMax, decimalsMax) = (14, 4)
    private static let placeholders = ["na", "n/a", "nan", "null", "none"].map { Array($0.utf8) }

    private(set) var kind = Kind.blank
    /// A number in units of its fourth decimal place; 0 for any other cell.
    private(set) var amount = 0

    init(_ cell: [UInt8]) {
        var (digits, letters, hasSpace, isASCII) = (0, 0, false, true)
        let text = cell.trimmed.prefix(Self.bytesMax)
        for byte in text {
            switch byte {
            case 0x30...0x39: digits += 1
            case 0x41...0x5A, 0x61...0x7A: letters += 1
            case .space: hasSpace = true
            // These bytes begin the signs of currencies, dashes and special spaces.
            case 0xC2, 0xE2, 0xEF: break
            case 0xC3...: (letters, isASCII) = (letters + 1, false)
            default: break
            }
        }
        if digits == 0 {
            let isBlank = letters == 0 || Self.placeholders.contains { text.equals(lowercase: $0) }
            kind = isBlank ? .blank : .words
        } else if letters > 0 {
            kind = digits >= letters || isASCII && !hasSpace ? .code : .words
        } else {
            readFigure(text, digits: digits)
        }
    }

    private mutating func readFigure(_ text: ArraySlice<UInt8>, digits: Int) {
        var (value, isNegative, hasBegun) = (0, false, false)
        var (dots, mark, behindMark, pending) = (0, UInt8(0), 0, UInt8(0))
        for byte in text {
            guard byte.isDigit else {
                if byte == UInt8(ascii: "-") || byte == UInt8(ascii: "(") { isNegative = true }
                if hasBegun || byte == .dot { pending = byte }
                continue
            }
            switch exchange(&pending, with: 0) {
            case UInt8(ascii: "-"), UInt8(ascii: "/"), UInt8(ascii: ":"): return kind = .date
            case .dot: (dots, mark, behindMark) = (dots + 1, .dot, 0)
            case .comma: (mark, behindMark) = (.comma, 0)
            default: break
            }
            (value, hasBegun) = (value &* 10 &+ Int(byte - 0x30), true)
            behindMark += 1
        }
        if dots > 1, mark == .dot, behindMark != 3 { return kind = .date }
        let isWhole = mark == 0 || behindMark == 3 && (mark == .comma || dots > 1)
        let decimals = isWhole ? 0 : behindMark
        kind = isWhole ? .integer : .decimal
        guard digits <= Self.digitsMax, decimals <= Self.decimalsMax else { return }
        for _ in decimals..<Self.decimalsMax { value *= 10 }
        amount = isNegative ? -value : value
    }
}
