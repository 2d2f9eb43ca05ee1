package import TenonCore

/// The keys of a workload in a tablet. They begin with a prefix that no other workload uses.
package struct KeyRoom: Hashable, Sendable {
    package var tablet: TabletID
    /// The prefix of all keys in this room.
    package var prefix: Bytes

    /// Returns a room for each tablet.
    package static func rooms(of workload: String, in parameters: WorkloadParameters) -> [KeyRoom] {
        parameters.tablets.map { tablet in
            let border = border(of: workload, inTabletFrom: tablet.lower)
            return KeyRoom(tablet: tablet.id, prefix: Bytes(border.array + Array("/".utf8)))
        }
    }

    /// Returns a key before all keys of `workload` in a tablet. The keys of workloads with an
    /// earlier name lie before this key.
    package static func border(of workload: String, inTabletFrom lower: Bytes) -> Bytes {
        // The lower bound of the first tablet is empty. The other bounds begin with a digit or a
        // later character, so `!` lies before them.
        let lower = lower.isEmpty ? Bytes("!") : lower
        return Bytes(lower.array + Array("/\(workload)".utf8))
    }

    /// Returns the key with this number, from 0 to 99. The keys have the order of their numbers.
    package func key(_ number: Int) -> Bytes {
        precondition(number >= 0 && number < 100, "key \(number) of a room")
        return Bytes(prefix.array + Array((number < 10 ? "0\(number)" : "\(number)").utf8))
    }

    /// Returns the first `count` keys.
    func keys(_ count: Int) -> [Bytes] { (0..<count).map(key) }

    /// Returns a key outside the range of the room, so that scans and range deletes of the room
    /// never reach the key. See ``TransactionScript``.
    package func receipt(_ number: Int) -> Bytes {
        Bytes(receiptPrefix + Array("\(number)".utf8))
    }

    package func holdsReceipt(_ key: Bytes) -> Bool { key.array.starts(with: receiptPrefix) }

    /// The character `!` lies before the `/` at the end of the prefix.
    private var receiptPrefix: [UInt8] { prefix.array.dropLast() + [UInt8(ascii: "!")] }

    /// The end of the room's key range, exclusive.
    package var end: Bytes { Bytes(prefix.array.dropLast() + [UInt8(ascii: "0")]) }
}

/// Creates values that are unique in a run.
package struct ValueMaker: Sendable {
    private var count = 0
    private let name: String

    package init(_ name: String) { self.name = name }

    /// Returns the next value. Its padding is shorter than `paddingMax` bytes, and fills tables and
    /// logs faster.
    package mutating func next(
        paddingMax: Int = 0, using generator: inout SeededGenerator
    ) -> Bytes {
        count += 1
        let padding = paddingMax > 0 ? Int(generator.below(UInt64(paddingMax))) : 0
        return Bytes("\(name)\(count)" + String(repeating: ".", count: padding))
    }
}

extension Bytes {
    /// The number at the beginning of a balance or a counter, such as "7 by 12"; 0 without one.
    var amount: Int { text?.split(separator: " ").first.flatMap { Int($0) } ?? 0 }
}

extension SeededGenerator {
    /// Returns a random element, each with equal probability.
    package mutating func pick<Element>(_ elements: [Element]) -> Element {
        elements[Int(below(UInt64(elements.count)))]
    }

    /// Returns true with a probability of `percent` %.
    package mutating func happens(percent: UInt64) -> Bool { below(100) < percent }
}
