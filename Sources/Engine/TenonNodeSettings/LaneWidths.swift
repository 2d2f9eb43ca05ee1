/// The number of background jobs that each lane runs at a time.
package struct LaneWidths: Hashable, Sendable {
    package let read: Int
    package let urgent: Int
    package let bulk: Int

    package init(read: Int = 1, urgent: Int = 1, bulk: Int = 1) {
        self.read = read
        self.urgent = urgent
        self.bulk = bulk
    }
}
