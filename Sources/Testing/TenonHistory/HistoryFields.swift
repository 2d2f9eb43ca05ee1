import FoundationEssentials
import TenonCore

/// An object of a history file. Bytes have two fields in it: `key` for UTF-8, and `key64` with
/// base64 for other bytes.
protocol HistoryFields: Codable {}

extension HistoryFields {
    /// The bytes in a pair of fields; nil if the object has neither field.
    subscript(
        text: WritableKeyPath<Self, String?>, base64: WritableKeyPath<Self, Data?>
    ) -> Bytes? {
        get { Bytes(text: self[keyPath: text], base64: self[keyPath: base64]) }
        set {
            self[keyPath: text] = newValue?.text
            self[keyPath: base64] = newValue?.dataUnlessText
        }
    }
}

extension Bytes {
    init?(text: String?, base64: Data?) {
        guard let bytes = text.map({ Bytes($0) }) ?? base64.map({ Bytes(Array($0)) }) else {
            return nil
        }
        self = bytes
    }

    /// The bytes for a field with base64; nil if they are UTF-8.
    var dataUnlessText: Data? { text == nil ? Data(array) : nil }
}

/// A number from zero. For `-1` or `1.5`, the error of `JSONDecoder` itself would name no field.
struct WholeNumber: Codable {
    let value: UInt64

    init(_ value: some BinaryInteger) { self.value = UInt64(value) }

    init(from decoder: any Decoder) throws {
        do {
            value = try UInt64(from: decoder)
        } catch {
            throw Swift.DecodingError.dataCorrupted(
                .init(codingPath: decoder.codingPath, debugDescription: "no whole number"))
        }
    }

    func encode(to encoder: any Encoder) throws { try value.encode(to: encoder) }
}

/// A version as decimal digits in quotes. Most JSON readers would round a 64-bit number.
struct VersionText: Codable {
    let timestamp: Timestamp

    init(_ timestamp: Timestamp) { self.timestamp = timestamp }

    init(from decoder: any Decoder) throws {
        let digits = try? String(from: decoder)
        timestamp = Timestamp(try digits.flatMap { UInt64($0) } ?? WholeNumber(from: decoder).value)
    }

    func encode(to encoder: any Encoder) throws {
        try String(timestamp.rawValue).encode(to: encoder)
    }
}

extension KeyedDecodingContainer {
    /// Tells a field with null from a missing field, for a property of the type `Value??`.
    func decodeIfPresent<Value: Decodable>(_: Value?.Type, forKey key: Key) throws -> Value?? {
        contains(key) ? .some(try decode(Value?.self, forKey: key)) : .none
    }
}

extension Optional {
    /// Returns the value of the field `name`, which the object must have.
    func required(_ name: String) throws(HistoryError) -> Wrapped {
        guard let self else { throw .field(name) }
        return self
    }
}
