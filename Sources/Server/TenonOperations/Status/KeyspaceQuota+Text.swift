package import TenonText
package import TenonWire

/// A quota in the output of commands and of the console.
extension KeyspaceQuota {
    package var text: String {
        let rate = rateMax.map { "\($0) requests/s" } ?? "any rate"
        return "\(rate), \(bytesMax.map(ByteSize.text) ?? "any size"), weight \(weight)"
    }

    package var json: JSON {
        [
            "maxRate": rateMax.map { .integer($0) } ?? .null,
            "maxBytes": bytesMax.map { .integer($0) } ?? .null, "weight": .integer(weight),
        ]
    }
}
