package import TenonCore

extension Bytes {
    /// The content of a small text file, without a byte order mark and white space at either end.
    /// Editors and mail programs add both.
    package var withoutTextMarks: Bytes { Bytes(Array(array[...].withoutTextMarks)) }
}

extension ArraySlice<UInt8> {
    /// The text without a byte order mark and white space at either end.
    package var withoutTextMarks: Self {
        func isBlank(_ byte: UInt8) -> Bool {
            byte == 0x20 || byte == 0x09 || byte == 0x0A || byte == 0x0D
        }
        let hasMark = first == 0xEF && starts(with: [0xEF, 0xBB, 0xBF])
        var rest = dropFirst(hasMark ? 3 : 0).drop(while: isBlank)
        while let last = rest.last, isBlank(last) { rest.removeLast() }
        return rest
    }
}
