package import TenonCore

extension Bytes {
    /// The content of a small text file, without a byte order mark and white space at either end.
    /// Editors and mail programs add both.
    package var withoutTextMarks: Bytes {
        let blanks: [UInt8] = [0x09, 0x0A, 0x0D, 0x20]
        var rest = array.dropFirst(starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0).drop(
            while: blanks.contains)
        while let last = rest.last, blanks.contains(last) { rest.removeLast() }
        return Bytes(Array(rest))
    }
}
