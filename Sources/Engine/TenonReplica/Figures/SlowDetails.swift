import TenonCore
import TenonWaiting
import TenonWire

// The details of slow operations. The node collects them only for requests that get a record.

extension RequestWaiter {
    /// Notes the phases and the first key of a write, which is the command at `index` of `entry`.
    mutating func explain(command index: Int, of entry: Entry, _ times: ProposalTimes) {
        let now = meter.now
        let committedAt = times.committedAt ?? now
        withTrail {
            $0.key = entry.firstKey(ofCommand: index)
            $0.phases.replicating = committedAt.since(times.proposedAt)
            $0.phases.syncing = min(times.durableAt ?? now, committedAt).since(times.proposedAt)
            $0.phases.applying = now.since(committedAt)
        }
    }
}

extension PendingRead {
    /// The waiter with the phases and the first key of this read.
    var explainedWaiter: RequestWaiter {
        var waiter = waiter
        waiter.withTrail {
            $0.phases.replicating = confirmation
            switch question {
            case .get(let key, _), .lifetime(let key, _): $0.key = key
            case .getMany(let keys, _): $0.key = keys.first
            case .batch(let body): $0.key = self.waiter.members?.first.map { body[$0.payload] }
            case .scan(let scan): $0.key = scan.from
            case .cut(let cut): $0.key = cut.keys.first ?? cut.ranges.first?.lower
            case .watch(let watch): $0.key = watch.from
            case .backup(let backup): $0.key = backup.keys.lower
            }
        }
        return waiter
    }
}

extension Entry {
    /// The encoded commands of an applied entry.
    var commands: [Bytes] {
        do {
            var all = [Bytes]()
            var readers = try CommandBatch(payload: payload).commandReaders()
            while let command = try readers.next() { all.append(command) }
            return all
        } catch {
            preconditionFailure("an entry that was applied cannot be read: \(error)")
        }
    }

    /// Returns the first key of a command in an applied entry; nil if the command has no key.
    fileprivate func firstKey(ofCommand index: Int) -> Bytes? {
        do {
            var commands = try CommandBatch(payload: payload).commandReaders()
            for _ in 0..<index { _ = try commands.next() }
            guard let bytes = try commands.next() else { return nil }
            var reader = ByteReader(bytes)
            return try Command(from: &reader).operation.auditKeys.first
        } catch {
            preconditionFailure("an entry that was applied cannot be read: \(error)")
        }
    }
}
