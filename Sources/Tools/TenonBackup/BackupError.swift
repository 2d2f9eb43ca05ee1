/// The failure of a backup or a restore. The description names the remedy.
package struct BackupError: Error, Hashable, Sendable, CustomStringConvertible {
    package enum Kind: Sendable {
        /// The target cannot be read or written. A later attempt may succeed.
        case target
        /// A file is missing or has other content than its manifest says, or data differs.
        case damaged
        /// The command cannot succeed with these arguments.
        case refused
    }

    package let kind: Kind
    package let description: String

    package init(_ kind: Kind, _ description: String) {
        self.kind = kind
        self.description = description
    }

    /// The agent may not read the access rules or the audit log.
    static let noAuditor = BackupError(
        .refused,
        "a backup needs the role auditor for the access rules and the audit log: run `tenon access "
            + "grant PRINCIPAL auditor`, or leave both out with --without-access-rules")
}
