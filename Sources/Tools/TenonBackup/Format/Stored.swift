package import TenonCore
import TenonText

/// A value that a manifest stores as a string. Many readers of JSON would round numbers of 64 bits.
package protocol StoredAsText: Hashable, Sendable {
    var storedText: String { get }
    init?(storedText: String)
}

/// Makes a ``StoredAsText`` a property of a `Codable` type.
@propertyWrapper
package struct Stored<Value: StoredAsText>: Codable, Hashable, Sendable {
    package var wrappedValue: Value

    package init(wrappedValue: Value) { self.wrappedValue = wrappedValue }

    package init(from decoder: any Decoder) throws {
        let text = try String(from: decoder)
        guard let value = Value(storedText: text) else {
            throw BackupError(.damaged, "\(text.prefix(100)) is no \(Value.self)")
        }
        wrappedValue = value
    }

    package func encode(to encoder: any Encoder) throws {
        try wrappedValue.storedText.encode(to: encoder)
    }
}

extension StoredAsText where Self: NumericIdentifier, RawValue: FixedWidthInteger {
    package var storedText: String { String(rawValue) }

    package init?(storedText: String) {
        guard let number = RawValue(storedText), number < RawValue.max else { return nil }
        self.init(number)
    }
}

extension Timestamp: StoredAsText {}
extension Epoch: StoredAsText {}
extension KeyspaceID: StoredAsText {}

extension ClusterID: StoredAsText {
    package var storedText: String { description }

    package init?(storedText: String) { self.init(hexadecimal: storedText) }
}

/// In base64.
extension Bytes: StoredAsText {
    package var storedText: String { Base64.encode(self) }

    package init?(storedText: String) {
        guard let bytes = Base64.decode(storedText) else { return nil }
        self = bytes
    }
}

/// Both bounds in base64: `FROM..TO`. The end of all keys is empty.
extension KeyInterval: StoredAsText {
    package var storedText: String {
        Base64.encode(lower) + ".." + Base64.encode(upper ?? Bytes())
    }

    package init?(storedText: String) {
        let bounds = storedText.split(separator: ".", omittingEmptySubsequences: false)
        guard bounds.count == 3, let lower = Base64.decode(String(bounds[0])),
            let upper = Base64.decode(String(bounds[2]))
        else { return nil }
        self.init(lower: lower, upper: upper.isEmpty ? nil : upper)
    }
}

/// `COUNT BYTES SUM`.
extension BackupDigest: StoredAsText {
    package var storedText: String { "\(count) \(bytes) \(sum)" }

    package init?(storedText: String) {
        let numbers = storedText.split(separator: " ").compactMap { UInt64($0) }
        guard numbers.count == 3 else { return nil }
        self.init()
        (count, bytes, sum) = (numbers[0], numbers[1], numbers[2])
    }
}
