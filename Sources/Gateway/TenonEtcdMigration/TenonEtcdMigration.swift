// # TenonEtcdMigration
//
// ## Purpose
//
// This module moves the data of a live etcd into a gateway's keyspace, and back.
//
//     copying ─▶ following ─▶ serving ─▶ rollingBack ─▶ rolledBack
//
// ## Invariants
//
// - Gateways serve the keyspace only in the phase `serving`.
// - Each write to the keyspace also stores the ``Checkpoint``, so every step can be repeated.
// - No step overwrites data that only one side has, unless the user asks for it.
//
// ## Where to read first
//
// ``Migration``, then ``Copy``, ``CutOver`` and ``RollBack``.

/// Why a step of a migration has ended early.
package enum MigrationError: Error, Equatable, CustomStringConvertible {
    /// The step would be unsafe. The text names the remedy.
    case refused(String)
    /// The connection to etcd failed. A repeated step continues.
    case unreachable(String)
    /// etcd answered with this error.
    case etcd(String, cause: EtcdCause? = nil)
    /// etcd no longer has the revision of the copy.
    case compacted
    /// An answer of etcd exceeds the limit.
    case answerTooLarge

    package var description: String {
        switch self {
        case .refused(let reason): reason
        case .unreachable(let reason):
            "etcd does not answer (\(reason)): check --etcd and its certificates, and repeat"
        case .etcd(let text, _): "etcd refuses a call: \(text.debugDescription)"
        case .compacted:
            "etcd has compacted the revision of the copy: run `migrate copy --restart`, "
                + "and let etcd compact less often meanwhile"
        case .answerTooLarge: "an answer of etcd is too large: run `migrate copy --restart`"
        }
    }
}
