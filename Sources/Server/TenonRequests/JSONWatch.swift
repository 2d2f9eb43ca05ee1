package import TenonClient
import TenonCore
package import TenonText

/// A valid request for a watch, from a line of `tenon pipe` or from `GET /v1/watch`.
package struct JSONWatch: Sendable {
    package let keyspace: String
    /// Whether the watch starts only after all earlier requests are answered.
    package let isToWait: Bool
    /// The number of events with changes after which the watch ends.
    package let limit: Int
    private let range: ScanRange
    /// A position in base64, or a version; nil for the present.
    private let after: String?
    private let isInOrder: Bool
    private let timeout: Duration

    /// Creates the request from a JSON object.
    package init(_ json: JSON, defaultTimeout: Duration? = nil) throws(InputError) {
        try json.accept(
            ["key", "after", "inOrder", "limit"] + JSON.rangeFields + JSONRequest.commonFields,
            in: "watch")
        keyspace = try json.text("keyspace") ?? "default"
        isToWait = try json.flag("wait")
        limit = try json.count("limit", 1 ... .max) ?? .max
        after = if case .number(let text) = json["after"] { text } else { try json.text("after") }
        isInOrder = try json.flag("inOrder")
        timeout = try JSONRequest.timeout(in: json, or: defaultTimeout)
        let (key, keys) = (try json.bytes("key"), try json.range())
        guard key == nil || keys == ScanRange() else {
            throw InputError("give \"key\" or a range of keys, not both")
        }
        range = key.map { ScanRange(from: $0, to: $0.successor) } ?? keys
    }

    /// Starts the watch. A missing right or an old position fails here, before any event.
    package func start(on keys: Keyspace) async throws(TenonError) -> Watch {
        do {
            let position = try after.map(WatchPosition.init(versionOrBase64:))
            let watch = try await keys.watch(
                range, after: position, inOrder: isInOrder, timeout: timeout)
            try await watch.confirm(timeout: timeout)
            return watch
        } catch {
            throw error as? TenonError ?? TenonError(.unavailable, .notApplied, "\(error)")
        }
    }
}

/// A valid request to end a watch of `tenon pipe`.
package struct JSONUnwatch: Sendable {
    /// The `id` of the watch.
    package let watch: JSON
    /// Whether the request starts only after all earlier requests are answered.
    package let isToWait: Bool

    /// Creates the request from a JSON object.
    package init(_ json: JSON) throws(InputError) {
        try json.accept(["watch"] + JSONRequest.commonFields, in: "unwatch")
        guard let watch = json["watch"] else {
            throw InputError("\"watch\" is missing: give the \"id\" of the watch")
        }
        self.watch = watch
        isToWait = try json.flag("wait")
    }
}
