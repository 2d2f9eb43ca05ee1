/// Undoes the prefix compression of keys, for a tool that searches files for a text.
package enum BlockKeys {
    /// Whether a whole key of the data block `content` matches. False if `content` is no such block.
    package static func contains(in content: [UInt8], where matches: ([UInt8]) -> Bool) -> Bool {
        guard let block = try? Block(content) else { return false }
        var (offset, key) = (0, [UInt8]())
        while !block.isEnd(offset) {
            offset = block.entry(at: offset, key: &key).next
            if matches(key) { return true }
        }
        return false
    }
}
