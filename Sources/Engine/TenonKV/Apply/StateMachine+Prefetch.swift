internal import TenonCore
internal import TenonStore

extension StateMachine {
    /// Lets the store prepare for the keys that an entry reads, and for the keys of its puts.
    func prefetchKeys(of batch: CommandBatch, reading reads: ReadSet) {
        guard batch.count + reads.count >= UpcomingKeys.countMin else { return }
        var keys = reads.count > 0 ? reads.upcomingKeys : UpcomingKeys(expecting: batch.count)
        var commands = batch.commandReaders()
        // The apply reports a damaged command when it gets there.
        while !keys.isFull, let command = try? commands.next() {
            if let key = Command.key(ofPlainPut: command) { keys.add(written: key) }
        }
        store.prefetch(keys)
    }
}
