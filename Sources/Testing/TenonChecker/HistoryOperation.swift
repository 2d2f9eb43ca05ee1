package import TenonCore

/// An operation of a client, with its times and its answer as the client saw them.
///
/// A history is a list of operations. Checkers know nothing else about a run. TenonHistory stores
/// histories as files.
package struct HistoryOperation: Hashable, Sendable {
    /// The request of the client.
    package enum Action: Hashable, Sendable {
        case get(key: Bytes)
        case put(key: Bytes, value: Bytes)
        case delete(key: Bytes)
        /// Writes `value` if `expect` holds.
        case compareAndSet(key: Bytes, value: Bytes, expect: Condition)
        /// Deletes the key if `expect` holds.
        case compareAndDelete(key: Bytes, expect: Condition)
        case getMany(keys: [Bytes])
        case scan(from: Bytes, to: Bytes?, limit: Int?, isReverse: Bool)
        case deleteRange(from: Bytes, to: Bytes?)
        /// A transaction on one tablet. The case is indirect, because a transaction is several
        /// times as large as the other payloads.
        indirect case transaction(Transaction)
        /// An operation that no checker supports.
        case other(name: String)
    }

    /// The outcome for the client.
    package enum Result: String, Hashable, Sendable {
        /// The operation succeeded.
        case ok
        /// The operation surely changed nothing, for example because a condition failed.
        case fail
        /// The operation may take effect, now or later.
        case unknown
    }

    /// The value of a key, or its absence.
    package enum Reading: Hashable, Sendable {
        case absent
        case value(Bytes)
    }

    /// The tablet and the version at which an answer was taken (Rule S7).
    package struct Point: Hashable, Sendable {
        package var tablet: TabletID
        package var version: Timestamp

        package init(tablet: TabletID, version: Timestamp) {
            self.tablet = tablet
            self.version = version
        }
    }

    /// An item that a scan returned.
    package struct Item: Hashable, Sendable {
        package var key: Bytes
        package var value: Bytes
        package var version: Timestamp?

        package init(key: Bytes, value: Bytes, version: Timestamp? = nil) {
            self.key = key
            self.value = value
            self.version = version
        }
    }

    /// The number of the client.
    package var worker: Int
    /// The time of the request. All times of a history come from the same monotonic clock.
    package var sentAt: Instant
    /// The time of the answer; nil if no answer came.
    package var answeredAt: Instant?
    package var action: Action
    package var result: Result
    /// The value that a get returned, or that a failed condition found. Nil if the answer does not
    /// report the value.
    package var read: Reading?
    /// The version of the write, or of the value that was read.
    package var version: Timestamp?
    /// Whether a delete found a value.
    package var found: Bool?
    /// The point of the answer; nil if the answer has none.
    package var at: Point?
    /// The version that a read saw, if the read did not ask for the newest data; nil otherwise.
    package var asOf: Timestamp?
    /// The items of a scan, in the order of the answer.
    package var items: [Item]
    /// The key at which the next page of a scan continues. A forward page covers the keys before
    /// `rest`. A reverse page covers `rest` and the keys after it.
    ///
    /// Nil if the page covers the whole range, or ends at its limit.
    package var rest: Bytes?
    /// The values of a getMany, in the order of its keys.
    package var values: [StoredValue?] = []
    /// Whether the conditions of a transaction held.
    package var succeeded: Bool?
    /// The results of a transaction's operations, in their order.
    package var results: [OperationResult] = []

    package init(
        worker: Int, sentAt: Instant, answeredAt: Instant?, action: Action, result: Result,
        read: Reading? = nil, version: Timestamp? = nil, found: Bool? = nil, at: Point? = nil,
        asOf: Timestamp? = nil, items: [Item] = []
    ) {
        self.worker = worker
        self.sentAt = sentAt
        self.answeredAt = answeredAt
        self.action = action
        self.result = result
        self.read = read
        self.version = version
        self.found = found
        self.at = at
        self.asOf = asOf
        self.items = items
    }
}

extension HistoryOperation {
    /// The key of an operation on one key.
    package var key: Bytes? {
        switch action {
        case .get(let key), .put(let key, _), .delete(let key), .compareAndSet(let key, _, _),
            .compareAndDelete(let key, _):
            key
        case .getMany, .scan, .deleteRange, .transaction, .other: nil
        }
    }

    /// Whether the operation can change keys.
    package var isWrite: Bool {
        switch action {
        case .put, .delete, .compareAndSet, .compareAndDelete, .deleteRange, .transaction: true
        case .get, .getMany, .scan, .other: false
        }
    }

    /// Whether the operation is a write with a successful answer.
    package var isApplied: Bool { isWrite && result == .ok }

    /// The time after which the operation has no further effect. This time is infinite if no answer
    /// came, or if the outcome is unknown.
    package var endsAt: Instant {
        result == .unknown ? .distantFuture : (answeredAt ?? .distantFuture)
    }
}

extension HistoryOperation: CustomStringConvertible {
    /// One line for a person, with the request, its times and its answer.
    package var description: String {
        let end = answeredAt.map { "\($0.nanoseconds)" } ?? "…"
        var parts = ["\(result)"]
        if let read { parts.append("read \(read)") }
        if let version { parts.append("version \(version)") }
        if let found { parts.append("found \(found)") }
        if let at { parts.append("at \(at.version) of tablet \(at.tablet)") }
        if let asOf { parts.append("as of \(asOf)") }
        if !items.isEmpty { parts.append("items \(items.map { "\($0.key): \($0.value)" })") }
        if !values.isEmpty { parts.append("values \(values.map { $0?.bytes })") }
        if let succeeded { parts.append("succeeded \(succeeded), results \(results)") }
        return "worker \(worker), \(sentAt.nanoseconds)–\(end) ns, \(action): "
            + parts.joined(separator: ", ")
    }
}
