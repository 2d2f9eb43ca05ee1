internal import TenonCore
internal import TenonStore

extension StateMachine {
    /// Lets the store prepare for the keys that an entry reads, and for the keys of its first puts.
    func prefetchKeys(of batch: CommandBatch, in payload: [UInt8], reading reads: ReadSet) {
        guard batch.count + reads.count >= UpcomingKeys.countMin else { return }
        var keys = reads.count > 0 ? reads.upcomingKeys : UpcomingKeys(expecting: batch.count)
        var commands = batch.commandReaders()
        while !keys.isFull, let write = commands.peekPlain(), case .put(let key, _) = write.form {
            keys.add(written: Bytes(sharing: payload, in: key))
            commands.pass(write)
        }
        store.prefetch(keys)
    }
}
