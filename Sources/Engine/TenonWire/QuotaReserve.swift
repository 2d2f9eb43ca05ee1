package import TenonCore

/// The space beyond the quota of a keyspace (Rule Q3). The gateway for etcd needs it, because it
/// must write in order to delete.
package enum QuotaReserve {
    /// The space that a write asks for.
    package enum Need: Sendable {
        case nothing, reserve, quota
    }

    /// The step with which a transaction asks for the reserve.
    package static let request = Operation.delete(key: [0xFF, 0x52], condition: .none)

    /// Returns the size of the reserve.
    package static func bytes(beyond quota: UInt64) -> UInt64 { max(quota / 4, 64 << 20) }

    /// Returns the space that an operation asks for.
    package static func need(of operation: Operation) -> Need {
        let steps = operation.allSteps
        guard steps.contains(where: addsData) else { return .nothing }
        return steps.contains(request) ? .reserve : .quota
    }

    /// Short values of the 256 keys from 0xFF00 to 0xFFFF are free: together they stay small.
    private static func addsData(_ step: Operation) -> Bool {
        switch step {
        case .put(let key, let value, _): key.count != 2 || key[0] != 0xFF || value.count > 1_024
        case .putExpiring, .add, .append: true
        default: false
        }
    }
}
