package import TenonCore

/// The way out of the two-person rule for the owner of the CA (Rule H5).
///
/// This owner could issue certificates in the names of two persons. Breaking the glass gives no more
/// power than that, but the audit log tells the truth.
package enum BreakGlass {
    /// The name in the short-lived certificate that proves the possession of the CA's key.
    package static let principal = "tenon-break-glass"
    /// The longest reason, in bytes.
    package static let reasonBytesMax = 200

    /// Whether a text can stand as a reason on one line of the audit log.
    package static func isReason(_ text: String) -> Bool {
        text.utf8.count <= reasonBytesMax && text.contains { !$0.isWhitespace }
            && !text.utf8.contains { $0 < 0x20 || $0 == 0x7F }
    }
}

extension Credential {
    /// The client's name if a certificate proves it. The role `security` can create any token.
    package var certifiedName: String? {
        guard case .client(let name) = holder, token == nil, !isInsecure else { return nil }
        return name
    }
}

extension AccessRules {
    /// The time by which a warning precedes the end of a person's last duty.
    private static let lockoutNotice = TimeSpan.days(30)

    /// Returns a warning if the two-person rule has lost persons, and has none to spare.
    package func lockoutWarning(at time: WallTime) -> String? {
        let gone = safeguards.persons.filter {
            safeguards.revokedPersons.contains($0)
                || Rights(of: $0, in: self, at: time.later(by: Self.lockoutNotice)).duties.isEmpty
        }
        let left = safeguards.persons.count - gone.count
        guard !gone.isEmpty, left <= 2 else { return nil }
        return "two-person rule: only \(left) of \(safeguards.persons.count) persons can go on "
            + "approving (revoked, or without a duty in 30 days: \(gone.joined(separator: ", "))); "
            + "renew them with `tenon access grant`, or name others after `tenon approval "
            + (left == 2 ? "off`" : "break-glass`")
    }
}
