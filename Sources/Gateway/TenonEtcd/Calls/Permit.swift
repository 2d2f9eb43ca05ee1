import TenonCore
package import TenonWire

/// The rights of a client. The prefixes of its access rules apply to the keys of etcd.
package final class Permit: Sendable {
    /// The permit of a client of a gateway without access rules.
    package static let everything = Permit(Clearance(rules: AccessRole.allData.rules))

    /// The client's name; empty without access rules.
    package let principal: String
    private let rights: Rights

    package init(_ clearance: Clearance) {
        (principal, rights) = (clearance.principal, clearance.rights)
    }

    /// Whether the client may take a snapshot.
    package var mayExportAll: Bool { mayRead(.all()) }

    /// Ranges need the verb `export`, because the gateway counts no scanned keys.
    func mayRead(_ span: KeySpan) -> Bool {
        allows(span.isSingle ? .read : .export, span)
    }

    func mayWrite(_ span: KeySpan) -> Bool {
        allows(.write, span)
    }

    func allows(_ verb: Verb, key: Bytes) -> Bool { rights.allows(verb, key, in: .default) }

    /// Whether the client may write any key.
    var mayLease: Bool { rights.rules.contains { $0.rule.permits(.write) } }

    /// Kubernetes coordinates its compactions through this key.
    var mayCompact: Bool { allows(.write, key: "compact_rev_key") }

    private func allows(_ verb: Verb, _ span: KeySpan) -> Bool {
        span.isSingle
            ? allows(verb, key: span.lower)
            : rights.allows(verb, from: span.lower, to: span.upper, in: .default)
    }
}
