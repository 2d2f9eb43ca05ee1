import TenonCore
import TenonKV
import TenonPeerWire
import TenonWaiting
import TenonWire

/// The keys on which writes collide, for `tenon top`. Only the leader reports them.
extension Tablet {
    /// Reports the keys whose conditions have failed in the last step of the apply.
    func noteFailedConditions(into output: inout TabletOutput) {
        guard !machine.failedKeys.isEmpty, transactions.lead != nil, !record.keyspace.isSystem
        else { return }
        for key in machine.failedKeys {
            output.replies.note(conflictOn: key, in: record.keyspace, tablet: id)
        }
    }

    /// Reports the first key that another transaction keeps from a waiting write.
    func noteConflict(of request: LockRequest, into output: inout TabletOutput) {
        var found: Bytes?
        request.forEachKey { key, mode in
            guard found == nil,
                machine.locks.excludes(key, in: mode)
                    || transactions.proposed.excludes(key, in: mode)
            else { return }
            found = key
        }
        if let found { output.replies.note(conflictOn: found, in: record.keyspace, tablet: id) }
    }
}
