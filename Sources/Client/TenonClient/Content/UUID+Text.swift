internal import FoundationEssentials

extension UUID {
    /// Reads a UUID in either case. Foundation's parser alone would also take signs and spaces.
    init?(exactly text: String) {
        guard text.utf8.count == 36, let uuid = UUID(uuidString: text),
            uuid.uuidString == text.uppercased()
        else { return nil }
        self = uuid
    }
}
