import TenonClient
import TenonCore

/// The calls that business scenarios need from a keyspace. Tests provide a store that loses or
/// changes data, and check that the scenarios notice the damage.
protocol BusinessStore: Sendable {
    /// Returns the value of each key, in the order of `keys`. Without a version, returns the newest
    /// values.
    func values(of keys: [Bytes], at version: Version?) async throws(TenonError) -> [StoredValue?]
    /// Writes a value. Fails as `conditionFailed` if the key has a value already.
    func putIfAbsent(_ key: Bytes, _ value: Bytes) async throws(TenonError)
    /// Applies all operations in one transaction if all conditions hold. Returns whether the
    /// conditions held.
    func commit(
        if conditions: [KeyCondition], then operations: [Operation]
    ) async throws(TenonError) -> Bool
    /// Returns the first items of a range, or the items after the page of `token`.
    func page(
        of range: ScanRange, limit: Int, after token: ScanToken?
    ) async throws(TenonError) -> BusinessPage
}

/// A page of a range. All its items have the values of the same version.
struct BusinessPage: Sendable {
    var items: [Item]
    /// The token for the next page; nil after the last page.
    var next: ScanToken?
    var version: Version
}

extension BusinessStore {
    /// Returns the value of a key. Without a version, returns the newest value.
    func value(of key: Bytes, at version: Version? = nil) async throws(TenonError) -> StoredValue? {
        try await values(of: [key], at: version)[0]
    }

    /// Writes initial values in one transaction.
    func fill(_ items: [(key: Bytes, value: Bytes)]) async throws(TenonError) {
        _ = try await commit(if: [], then: items.map { .put(key: $0, value: $1, condition: .none) })
    }

    /// Returns all items whose keys begin with `prefix`, and the version at which all of them were
    /// read.
    func all(
        _ prefix: String, pageLimit: Int = 10_000
    ) async throws(TenonError) -> (items: [Item], version: Version) {
        var items: [Item] = []
        var page: BusinessPage?
        repeat {
            let next = try await self.page(
                of: ScanRange(prefix: Bytes(prefix)), limit: pageLimit, after: page?.next)
            items += next.items
            page = next
        } while page?.next != nil
        return (items, page?.version ?? .zero)
    }
}

extension Keyspace: BusinessStore {
    func values(
        of keys: [Bytes], at version: Version?
    ) async throws(TenonError) -> [StoredValue?] {
        try await readMany(keys, at: version, timeout: BusinessSuite.timeout).map(\.value)
    }

    func putIfAbsent(_ key: Bytes, _ value: Bytes) async throws(TenonError) {
        try await write(key, value, if: .absent, timeout: BusinessSuite.timeout)
    }

    func commit(
        if conditions: [KeyCondition], then operations: [Operation]
    ) async throws(TenonError) -> Bool {
        try await transaction(if: conditions, then: operations, timeout: BusinessSuite.timeout)
            .succeeded
    }

    func page(
        of range: ScanRange, limit: Int, after token: ScanToken?
    ) async throws(TenonError) -> BusinessPage {
        let page = try await readPage(
            range, limit: limit, page: token, timeout: BusinessSuite.timeout)
        return BusinessPage(items: page.items, next: page.next, version: page.at.version)
    }
}
