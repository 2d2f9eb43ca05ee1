/// A hash table with blocks as keys, and linear probing.
///
/// No client chooses these keys, so a multiplication replaces the SipHash of a `Dictionary`.
///
/// - Invariant: The number of cells is zero or a power of two, and at least half of them are free.
struct BlockMap<Value> {
    /// A key with its value.
    typealias Element = (key: BlockKey, value: Value)

    private var cells: [Element?] = []
    private(set) var count = 0

    /// All keys and values. Equal calls give an equal order.
    var elements: [Element] { cells.compactMap { $0 } }

    /// The value of `key`; nil if there is none.
    subscript(key: BlockKey) -> Value? { count == 0 ? nil : cells[cell(of: key)]?.value }

    /// Adds a value, unless the key has a value already. Returns whether the key is new.
    @discardableResult
    mutating func insert(_ key: BlockKey, _ value: Value) -> Bool {
        if 2 * count == cells.count { grow() }
        let cell = cell(of: key)
        guard cells[cell] == nil else { return false }
        cells[cell] = (key, value)
        count += 1
        return true
    }

    /// Removes a key, which need not exist.
    mutating func remove(_ key: BlockKey) {
        guard count > 0 else { return }
        var gap = cell(of: key)
        guard cells[gap].take() != nil else { return }
        count -= 1
        // A search ends at a free cell. So each later key whose search passes the gap moves there.
        var next = (gap + 1) & mask
        while let later = cells[next]?.key {
            if (next - home(of: later)) & mask >= (next - gap) & mask {
                cells.swapAt(gap, next)
                gap = next
            }
            next = (next + 1) & mask
        }
    }

    private var mask: Int { cells.count - 1 }

    /// The cell that has `key`, or the free cell for it.
    private func cell(of key: BlockKey) -> Int {
        var cell = home(of: key)
        while let other = cells[cell]?.key, other != key { cell = (cell + 1) & mask }
        return cell
    }

    /// The cell at which the search for `key` begins.
    private func home(of key: BlockKey) -> Int {
        let factor: UInt64 = 0x9E37_79B9_7F4A_7C15
        let word = key.table.rawValue &* factor &+ (UInt64(key.store) << 32 | UInt64(key.block))
        let product = word.multipliedFullWidth(by: factor)
        return Int(truncatingIfNeeded: product.high ^ product.low) & mask
    }

    private mutating func grow() {
        let old = cells
        cells = Array(repeating: nil, count: max(4, 2 * old.count))
        for case let element? in old { cells[cell(of: element.key)] = element }
    }
}
