import TenonText

/// A text with several blocks of PEM, which a person may have joined from several files.
enum PEMBundle {
    /// Throws an error if OpenSSL has read fewer blocks with this label than a person sees.
    ///
    /// OpenSSL takes a block for a remark if it is indented, is in UTF-16, or has other line ends.
    /// A skipped list of revoked certificates would admit their holders.
    static func require(all label: String, in text: [UInt8], found: Int) throws(SecurityError) {
        let opening = Array("-----BEGIN \(label)-----".utf8)
        let visible = text.filter { $0 != 0 && $0 < 0x80 }
        let blocks = visible.split { $0 == 0x0A || $0 == 0x0D }.count {
            $0.withoutTextMarks.starts(with: opening)
        }
        guard found < blocks else { return }
        throw SecurityError(
            "only \(found) of its \(blocks) blocks \(label) can be read: save it in ASCII, with "
                + "line feeds and without indentation")
    }
}
