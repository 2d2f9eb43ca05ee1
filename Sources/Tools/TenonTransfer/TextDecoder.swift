internal import Glibc
internal import TenonText

/// Converts a stream to UTF-8 with iconv.
///
/// An invalid character becomes the byte 0xFF, which is not UTF-8. So the parser refuses just the
/// affected record, and names its line.
@safe final class TextDecoder {
    /// The byte order mark in UTF-8.
    static let mark: [UInt8] = [0xEF, 0xBB, 0xBF]
    private static let wideMarks: [(bytes: [UInt8], encoding: String)] = [
        ([0xFF, 0xFE, 0, 0], "UTF-32LE"), ([0, 0, 0xFE, 0xFF], "UTF-32BE"),
        ([0xFF, 0xFE], "UTF-16LE"), ([0xFE, 0xFF], "UTF-16BE"),
        ([0x84, 0x31, 0x95, 0x33], "GB18030"),
    ]

    private let converter: iconv_t
    /// The number of bytes to skip at an invalid character.
    private let unitBytes: Int
    /// The start of a character whose end is in the next piece.
    private var pending: [UInt8] = []
    private var room = [UInt8](repeating: 0, count: 16 << 10)

    /// Returns the encoding of a file that begins with `start`; nil for UTF-8.
    static func encoding(of start: [UInt8], named: String?) -> String? {
        if start.starts(with: mark) { return nil }
        if let wide = wideMarks.first(where: { start.starts(with: $0.bytes) }) {
            return wide.encoding
        }
        if let named { return named }
        // In UTF-16, each second byte of Latin text is zero, also at the end of the line.
        let zeros = start.prefix(4).map { $0 == 0 }
        let end = start.firstIndex { $0.isLineEnd }
        if zeros == [false, true, false, true], start.dropFirst((end ?? 0) + 1).first == 0 {
            return "UTF-16LE"
        }
        return zeros == [true, false, true, false] && start[(end ?? 1) - 1] == 0 ? "UTF-16BE" : nil
    }

    init(encoding: String) throws(InputError) {
        // A suffix such as //IGNORE would drop characters in silence.
        guard !encoding.isEmpty, !encoding.contains("/"),
            let opened = unsafe iconv_open("UTF-8", encoding), Int(bitPattern: opened) != -1
        else { throw InputError("the encoding \(encoding.cited) is unknown: see `iconv --list`") }
        unsafe converter = opened
        let name = encoding.uppercased().filter { $0 != "-" }
        unitBytes = name.hasPrefix("UTF16") ? 2 : name.hasPrefix("UTF32") ? 4 : 1
    }

    deinit { unsafe iconv_close(converter) }

    /// Returns the UTF-8 of the next piece.
    func decode(_ piece: [UInt8], isLast: Bool) -> [UInt8] {
        var input = pending + piece
        var (output, offset) = ([UInt8](), 0)
        while offset < input.count {
            let failure = convert(&input, from: &offset, to: &output)
            if failure == EINVAL, !isLast { break }
            if failure != 0, failure != E2BIG {
                output.append(0xFF)
                offset = min(input.count, offset + unitBytes)
            }
        }
        // Some encodings hold a letter back, because an accent could follow.
        if isLast { _ = convert(&input, from: &offset, to: &output) }
        pending = Array(input[offset...])
        return output
    }

    /// Calls iconv once, and returns its error number or 0. Without input, flushes the converter.
    private func convert(_ input: inout [UInt8], from offset: inout Int, to output: inout [UInt8])
        -> Int32
    {
        var (inputLeft, roomLeft) = (input.count - offset, room.count)
        let failure = unsafe input.withUnsafeMutableBytes { source in
            unsafe room.withUnsafeMutableBytes { target -> Int32 in
                var from = unsafe source.baseAddress?.assumingMemoryBound(to: CChar.self)
                unsafe from = inputLeft == 0 ? nil : from?.advanced(by: offset)
                var to = unsafe target.baseAddress?.assumingMemoryBound(to: CChar.self)
                return unsafe iconv(converter, &from, &inputLeft, &to, &roomLeft) == -1 ? errno : 0
            }
        }
        offset = input.count - inputLeft
        // Here, `dropLast` would be that of sequences, which walks the whole buffer in each call.
        output += room[..<(room.count - roomLeft)]
        return failure
    }
}
