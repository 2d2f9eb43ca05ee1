import TenonClient
import TenonCore

/// Many clients buy the same product. Each sale takes one unit from the stock and writes an order,
/// in one transaction.
///
/// The number of orders always equals the number of units that are missing from the stock. No
/// acknowledged order gets lost.
struct FlashSale: BusinessLoad {
    let scenario = BusinessScenario.burst
    let journal = BusinessJournal([])
    let store: any BusinessStore
    let homes: [String]
    private let sales = Locked(Sales())

    private struct Sales: Sendable {
        var nextOrder = 1
        /// The numbers of the acknowledged orders, by home.
        var acknowledged: [String: Set<Int>] = [:]
    }

    /// More units than a drill can sell.
    private static let openingStock = 1_000_000

    func prepare() async throws(TenonError) {
        let stock = Bytes(String(Self.openingStock))
        for home in homes { try await store.fill([(Self.stock(of: home), stock)]) }
    }

    func step(_ random: inout SeededGenerator) async throws(TenonError) {
        let home = homes[Int(random.below(UInt64(homes.count)))]
        let stock = FlashSale.stock(of: home)
        let order = sales.withLock { sales in
            defer { sales.nextOrder += 1 }
            return sales.nextOrder
        }
        guard let before = try await store.value(of: stock),
            let left = FlashSale.count(before)
        else { return journal.check(false, "the stock of \(home) is gone or no number") }
        let isSold = try await store.commit(
            if: [KeyCondition(key: stock, condition: .version(before.version))],
            then: [
                .put(key: stock, value: Bytes(String(left - 1)), condition: .none),
                .put(key: FlashSale.order(order, of: home), value: "sold", condition: .none),
            ])
        // Another client has changed the stock meanwhile.
        guard isSold else { return }
        sales.withLock { _ = $0.acknowledged[home, default: []].insert(order) }
    }

    func settle() async throws(TenonError) {
        for home in homes {
            let (items, version) = try await store.all(home + "order-")
            let orders = Set(items.compactMap { FlashSale.number($0.key, of: home) })
            // Read at the version of the scan, because a sale with an unknown outcome can still be
            // applied.
            let value = try await store.value(of: FlashSale.stock(of: home), at: version)
            let left = value.flatMap(FlashSale.count)
            journal.check(
                left == FlashSale.openingStock - orders.count,
                "\(home): \(orders.count) orders, and a stock of \(left ?? -1) of "
                    + "\(FlashSale.openingStock)")
            let acknowledged = sales.withLock { $0.acknowledged[home] ?? [] }
            let missing = acknowledged.subtracting(orders).count
            journal.check(missing == 0, "\(missing) acknowledged orders of \(home) are missing")
        }
    }

    private static func stock(of home: String) -> Bytes { Bytes(home + "stock") }

    private static func order(_ number: Int, of home: String) -> Bytes {
        Bytes("\(home)order-\(number)")
    }

    private static func number(_ key: Bytes, of home: String) -> Int? {
        key.text.flatMap { Int($0.dropFirst(home.count + "order-".count)) }
    }

    private static func count(_ value: StoredValue) -> Int? {
        value.bytes.text.flatMap { Int($0) }
    }
}
