internal import TenonCore

/// The age of a session record or client, in the heap of those that the table forgets next.
///
/// If a record or client is removed earlier, its element stays in the heap as a dead element. The
/// table skips dead elements at the head, and rebuilds the heap when most elements are dead. So the
/// common case, a write that is soon answered, costs one insertion without sifting.
///
/// A record's element has first issue, version and sequence number. A client's element has latest
/// issue and the two halves of the client ID. No two living elements are equal in all three, so all
/// replicas forget the same records.
struct SessionAge: HeapElement {
    var time: Timestamp
    var high: UInt64
    var low: UInt64
    /// The index of the client in ``SessionTable/clients``.
    var slot: Int

    func precedes(_ other: SessionAge) -> Bool {
        if time != other.time { return time < other.time }
        if high != other.high { return high < other.high }
        return low < other.low
    }
}
