import TenonCore
package import TenonSecurity

extension PrivateFile {
    /// Returns the lines of a text file, without empty lines and comments that begin with `#`.
    ///
    /// Editors and mail programs change line ends, byte order marks and spaces. So each run of
    /// white space becomes one space, and a line neither begins nor ends with one.
    package func lines() throws(SecurityError) -> [(number: Int, text: String)] {
        let bytes = try read().array
        guard !bytes.contains(0), let text = String(validating: bytes, as: UTF8.self) else {
            throw SecurityError("\(path) is not text in UTF-8: save it in that encoding")
        }
        return text.trimmingPrefix("\u{FEFF}")
            .split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
            .map { $0.split(whereSeparator: \.isWhitespace).joined(separator: " ") }
            .enumerated().map { (number: $0 + 1, text: $1) }
            .filter { !$0.text.isEmpty && !$0.text.hasPrefix("#") }
    }
}
