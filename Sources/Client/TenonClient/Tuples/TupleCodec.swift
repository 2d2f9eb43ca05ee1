internal import TenonCore

/// FoundationDB's tuple encoding. Each part is a type code and a body, and each value has exactly
/// one encoding.
///
/// Source: design/tuple.md of FoundationDB.
struct TupleCodec {
    private enum Code {
        static let null: UInt8 = 0x00
        static let bytes: UInt8 = 0x01
        static let text: UInt8 = 0x02
        static let tuple: UInt8 = 0x05
        /// The code of an integer is this number, plus or minus the integer's length.
        static let zero: UInt8 = 0x14
        static let double: UInt8 = 0x21
        static let no: UInt8 = 0x26
        static let yes: UInt8 = 0x27
        static let uuid: UInt8 = 0x30
        /// Follows each zero byte that does not end its part.
        static let escape: UInt8 = 0xFF
    }

    /// Integers with this number of bytes or more state their length in a further byte.
    private static let longInteger = 9

    /// The size that most keys do not exceed, in bytes.
    private static let usualKeyBytes = 56

    private let bytes: Bytes
    private var place = 0

    // MARK: Encoding

    static func encode(_ parts: [TupleKey.Part]) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(usualKeyBytes)
        for part in parts { encode(part, to: &bytes) }
        return bytes
    }

    private static func encode(_ part: TupleKey.Part, to bytes: inout [UInt8]) {
        switch part {
        case .null: bytes.append(Code.null)
        case .bytes(let content): append(Code.bytes, escaping: content.array, to: &bytes)
        case .text(let text): append(Code.text, escaping: text.utf8, to: &bytes)
        case .tuple(let key):
            bytes.append(Code.tuple)
            for inner in key.parts {
                encode(inner, to: &bytes)
                if inner == .null { bytes.append(Code.escape) }
            }
            bytes.append(0)
        case .integer(let number): encode(number, to: &bytes)
        case .double(let number):
            bytes.append(Code.double)
            append(number.bitPattern ^ (number.sign == .minus ? .max : 1 << 63), to: &bytes)
        case .bool(let isTrue): bytes.append(isTrue ? Code.yes : Code.no)
        case .uuid(let bits):
            bytes.append(Code.uuid)
            append(bits, to: &bytes)
        case .stamp(let version, let tieBreaker):
            bytes.append(AppendedKey.mark)
            append(version.rawValue, to: &bytes)
            append(tieBreaker, to: &bytes)
        }
    }

    /// A negative number has the complements of its length and its digits.
    private static func encode(_ number: Int128, to bytes: inout [UInt8]) {
        let count = 16 - number.magnitude.leadingZeroBitCount / 8
        let step = UInt8(min(count, longInteger))
        let isNegative = number < 0
        bytes.append(isNegative ? Code.zero - step : Code.zero + step)
        if count >= longInteger { bytes.append(isNegative ? ~UInt8(count) : UInt8(count)) }
        append(isNegative ? ~number.magnitude : number.magnitude, digits: count, to: &bytes)
    }

    private static func append(
        _ code: UInt8, escaping content: some Collection<UInt8>, to bytes: inout [UInt8]
    ) {
        bytes.append(code)
        if content.contains(0) {
            bytes += content.flatMap { $0 == 0 ? [0, Code.escape] : [$0] }
        } else {
            bytes += content
        }
        bytes.append(0)
    }

    /// Appends the lowest bytes of a number, the highest of them first.
    private static func append<Number: FixedWidthInteger>(
        _ number: Number, digits: Int = Number.bitWidth / 8, to bytes: inout [UInt8]
    ) {
        for place in (0..<digits).reversed() {
            bytes.append(UInt8(truncatingIfNeeded: number >> (8 * place)))
        }
    }

    // MARK: Decoding

    /// The deepest nesting of a key from outside. Each level encodes its content again.
    private static let depthMax = 8

    /// Returns nil if the bytes are not the encoding of any parts.
    static func decode(_ bytes: Bytes, depthMax: Int = depthMax) -> [TupleKey.Part]? {
        var codec = TupleCodec(bytes: bytes)
        var (parts, outer) = ([TupleKey.Part](), [[TupleKey.Part]]())
        while let code = codec.take(1)?[0] {
            if code == Code.tuple {
                guard outer.count < depthMax else { return nil }
                outer.append(exchange(&parts, with: []))
            } else if code == Code.null, !outer.isEmpty, !codec.takeEscape() {
                parts = outer.removeLast() + [.tuple(TupleKey(parts: parts))]
            } else {
                guard let part = codec.part(after: code) else { return nil }
                parts.append(part)
            }
        }
        return outer.isEmpty ? parts : nil
    }

    private mutating func part(after code: UInt8) -> TupleKey.Part? {
        switch code {
        case Code.null: return .null
        case Code.bytes: return unescaped().map { .bytes($0) }
        case Code.text: return unescaped()?.text.map { .text($0) }
        case Code.zero - 9...Code.zero + 9: return integer(after: code).map { .integer($0) }
        case Code.double:
            return number(8).map(UInt64.init).map {
                .double(Double(bitPattern: $0 ^ ($0 >> 63 == 1 ? 1 << 63 : .max)))
            }
        case Code.no, Code.yes: return .bool(code == Code.yes)
        case Code.uuid: return number(16).map { .uuid($0) }
        case AppendedKey.mark:
            guard let version = number(8), let tieBreaker = number(4) else { return nil }
            return .stamp(Version(UInt64(version)), UInt32(tieBreaker))
        default: return nil
        }
    }

    private mutating func integer(after code: UInt8) -> Int128? {
        let (start, flip): (Int, UInt8) = (place - 1, code < Code.zero ? .max : 0)
        var count = abs(Int(code) - Int(Code.zero))
        if count == Self.longInteger { count = number(1, flipping: flip).map(Int.init) ?? .max }
        guard count <= 16, let magnitude = number(count, flipping: flip) else { return nil }
        let value = Int128(truncatingIfNeeded: flip == 0 ? magnitude : 0 &- magnitude)
        return Bytes(Self.encode([.integer(value)])) == bytes[start..<place] ? value : nil
    }

    private mutating func number(_ count: Int, flipping flip: UInt8 = 0) -> UInt128? {
        take(count)?.array.reduce(0) { $0 << 8 | UInt128($1 ^ flip) }
    }

    private mutating func unescaped() -> Bytes? {
        var found: [UInt8] = []
        while let byte = take(1)?[0] {
            if byte == 0, !takeEscape() { return Bytes(found) }
            found.append(byte)
        }
        return nil
    }

    private mutating func takeEscape() -> Bool {
        place < bytes.count && bytes[place] == Code.escape && take(1) != nil
    }

    private mutating func take(_ count: Int) -> Bytes? {
        guard count <= bytes.count - place else { return nil }
        place += count
        return bytes[place - count..<place]
    }
}
