/// The blocks and pages of a read, in the order of their arrival and without duplicates.
///
/// Most reads have only a few, which are found faster without a hash table.
struct BlockList {
    /// A block with its key.
    struct Element: Sendable {
        let key: BlockKey
        let block: CachedBlock
    }

    /// The largest number of elements without a hash table.
    private static let comparedMax = 8

    private(set) var elements: [Element] = []
    private var places = BlockMap<Int32>()

    /// The block of `key`; nil if there is none.
    subscript(key: BlockKey) -> CachedBlock? { place(of: key).map { elements[$0].block } }

    /// Adds a block, unless the key has one already. Returns whether the key is new.
    mutating func insert(_ key: BlockKey, _ block: CachedBlock) -> Bool {
        guard place(of: key) == nil else { return false }
        if elements.isEmpty { elements.reserveCapacity(4) }
        elements.append(Element(key: key, block: block))
        guard elements.count > BlockList.comparedMax else { return true }
        for place in places.count..<elements.count {
            places.insert(elements[place].key, Int32(place))
        }
        return true
    }

    private func place(of key: BlockKey) -> Int? {
        guard places.count == 0 else { return places[key].map { Int($0) } }
        return elements.indices.first { elements[$0].key == key }
    }
}
