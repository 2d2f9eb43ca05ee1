package import TenonCore
internal import TenonText

/// A key with its value, as a file contains it.
package struct TransferRecord: Hashable, Sendable {
    package var key: Bytes
    package var value: Bytes
    /// The end of the value's lifetime; nil if the value does not expire.
    package var expiresAt: WallTime?

    package init(key: Bytes, value: Bytes, expiresAt: WallTime? = nil) {
        self.key = key
        self.value = value
        self.expiresAt = expiresAt
    }

    /// Whether the key and the value are UTF-8.
    var isText: Bool { key.text != nil && value.text != nil }

    /// The record with its key and its value in base64.
    var inBase64: TransferRecord {
        TransferRecord(
            key: Bytes(Base64.encode(key)), value: Bytes(Base64.encode(value)), expiresAt: expiresAt
        )
    }

    /// ``expiresAt`` in UTC. `WallTime.text` uses floating point, and can lose a millisecond.
    var expiryText: String? {
        expiresAt.map {
            "\($0.secondsText.dropLast()).\(String(1_000 + $0.milliseconds % 1_000).dropFirst())Z"
        }
    }

    /// Reverses ``inBase64``.
    mutating func decodeBase64() throws(InputError) {
        guard let key = key.text.flatMap(Base64.decode),
            let value = value.text.flatMap(Base64.decode)
        else { throw InputError("the key or the value is not base64") }
        (self.key, self.value) = (key, value)
    }

    /// Sets ``expiresAt`` from a time with its zone.
    mutating func setExpiry(_ text: String) throws(InputError) {
        // A plain number would count as a version.
        guard text.contains("T"), let moment = Timestamp(moment: text) else {
            throw InputError(
                namingOption:
                    "expiresAt is \(text.cited): write a time such as 2030-01-31T08:15:00Z, "
                    + "or use --no-ttl")
        }
        expiresAt = moment.wallTime
    }
}
