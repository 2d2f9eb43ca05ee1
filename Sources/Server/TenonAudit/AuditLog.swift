package import TenonClient
package import TenonCore
import TenonSecurity
package import TenonWire

/// The keyspace `audit` of a cluster.
package struct AuditLog: Sendable {
    /// A record as the keyspace stores it.
    package struct Stored: Sendable {
        package let number: UInt64
        package let bytes: Bytes

        package init(number: UInt64, bytes: Bytes) { (self.number, self.bytes) = (number, bytes) }

        package var head: AuditHead { AuditHead(number: number, digest: bytes.sha256) }
    }

    let keyspace: Keyspace

    package init(_ client: TenonClient) { keyspace = client.keyspace(AuditKeys.keyspace) }

    /// Returns the last record; ``AuditHead/empty`` if there is none.
    package func head() async throws -> AuditHead {
        try await records(ScanRange(from: AuditKeys.key(1), isReversed: true), limit: 1).first?.head
            ?? .empty
    }

    /// Passes the records from `number` on to `body`, at least up to the present end of the log.
    package func read(from number: UInt64, _ body: (Stored) async throws -> Void) async throws {
        var (next, end) = (number, try await head().number)
        while next <= end {
            let page = try await records(from: next)
            for record in page { try await body(record) }
            if let last = page.last { next = last.number + 1 } else { end = 0 }
        }
    }

    /// Returns the next records from `number` on; none at the end of the log.
    package func records(from number: UInt64, limit: Int = Keyspace.pageLimit) async throws
        -> [Stored]
    {
        try await records(ScanRange(from: AuditKeys.key(max(1, number))), limit: limit)
    }

    /// Returns the first records of a range. Records never change, so the read needs no version
    /// that the tablet must keep.
    private func records(_ range: ScanRange, limit: Int) async throws -> [Stored] {
        var page = try await keyspace.readPage(range, limit: limit, sharesInstant: false)
        // A page can be empty after many deleted records.
        while page.items.isEmpty, let next = page.next {
            page = try await keyspace.readPage(
                range, limit: limit, page: next, sharesInstant: false)
        }
        return try page.items.map { item in
            guard let number = AuditKeys.number(of: item.key) else {
                throw AuditFlaw(at: 0, "has a key that is no number")
            }
            return Stored(number: number, bytes: item.value.bytes)
        }
    }

    /// Deletes the records before `number`, which ``AccessOrder/trimAudit(before:)`` has allowed.
    ///
    /// - Returns: false if there is no record with this number.
    package func trim(before number: UInt64) async throws(TenonError) -> Bool {
        try await perform(AuditKeys.trim(before: number)).succeeded
    }

    func perform(_ transaction: Transaction) async throws(TenonError) -> TransactionResult {
        try await keyspace.transaction(
            if: transaction.conditions, then: transaction.then, else: transaction.else)
    }
}
