import TenonStore

/// A tablet's right to apply an entry with large answers or many writes.
enum ApplyPermit {
    case unneeded
    /// The entry has paused, and the node does not know yet.
    case wanted
    case queued
    /// The permit lasts until the entry is applied.
    case granted

    var allowsStep: Bool { self == .unneeded || self == .granted }

    /// Returns the size of the answers that the entry may build, in bytes. Without a permit, they
    /// are small beside the tablet's memtable.
    func answerBytesMax(in store: StoreConfiguration) -> Int {
        self == .granted ? .max : min(256 << 10, store.memtableBytesMax / 64)
    }
}

/// The tablets of a node that are inside a large entry. Only the first continues (Rule S9).
///
/// A small entry can have answers of 64 MiB. Without this queue, the memory of such answers and the
/// length of a turn would grow with the number of tablets.
struct LargeEntries {
    private var tablets: [Tablet] = []

    /// Notes the need of a tablet after its turn.
    mutating func note(_ tablet: Tablet) {
        guard tablet.applying.permit == .wanted else { return }
        tablet.applying.permit = .queued
        tablets.removeAll { $0 === tablet }
        tablets.append(tablet)
    }

    mutating func remove(_ tablet: Tablet) { tablets.removeAll { $0 === tablet } }

    /// Passes the permit on if it is free. Returns its new holder, which needs a turn.
    mutating func grant() -> Tablet? {
        while tablets.first?.applying.permit == .unneeded { tablets.removeFirst() }
        guard let next = tablets.first, next.applying.permit == .queued else { return nil }
        next.applying.permit = .granted
        return next
    }
}
