import TenonCore
import TenonSecurity
import TenonText
import TenonWire

/// The certificate with which each client has connected last.
struct ClientSightings {
    private struct Sighting {
        var issuer: String
        var expiresAt: WallTime
        var credential: Credential
        var time: WallTime
    }

    /// The time for which a client is remembered.
    private static let memory = TimeSpan.days(7)
    private static let clientsMax = 10_000

    private var sightings: [Holder: Sighting] = [:]

    mutating func note(_ peer: TLSPeer, at time: WallTime) {
        let holder = peer.credential.holder
        guard case .client = holder, sightings.count < Self.clientsMax || sightings[holder] != nil
        else { return }
        sightings[holder] = Sighting(
            issuer: peer.issuer, expiresAt: peer.expiresAt, credential: peer.credential, time: time)
    }

    /// Forgets the clients that have not connected for a week, or whose certificates no longer
    /// work.
    mutating func forgetOld(at time: WallTime, _ rules: AccessRules) {
        sightings = sightings.filter {
            time < min($1.time.later(by: Self.memory), $1.expiresAt)
                && rules.revocation(of: $1.credential) == nil
        }
    }

    /// Returns the names of the clients whose last authority fulfils a condition.
    func clients(whereIssuer condition: (String) -> Bool) -> [String] {
        sightings.filter { condition($1.issuer) }.map(\.key.description)
    }

    /// The client whose certificate expires first.
    var firstToExpire: (holder: Holder, time: WallTime)? {
        sightings.min { ($0.value.expiresAt, "\($0.key)") < ($1.value.expiresAt, "\($1.key)") }.map
        { ($0, $1.expiresAt) }
    }
}

/// The texts with which status and log warn of a certificate's end.
enum ExpiryWarning {
    /// The numbers of days before the end at which the text changes, so that the log warns again.
    private static let steps = [1, 7, 30]

    /// Returns the warning about the node's certificate, or about its authority if that ends first.
    static func text(for own: Credentials, at time: WallTime) -> String? {
        guard let authority = own.firstAuthorityToExpire,
            authority.expiresAt < own.certificate.expiresAt
        else { return text(for: own.holder, expiringAt: own.expiresAt, at: time) }
        return state(ofEnd: authority.expiresAt, at: time).map {
            "certificate: the CA \"\(authority.subject)\" of \(own.holder) \($0): "
                + "install certificates from a newer CA"
        }
    }

    /// Returns the warning; nil if the end is more than 30 days away.
    static func text(for holder: Holder, expiringAt end: WallTime, at time: WallTime) -> String? {
        let command = if case .node = holder { "tenon cert renew" } else { "tenon cert client" }
        let remedy = end <= time ? holder.remedyAfterExpiry : "see \(command)"
        return state(ofEnd: end, at: time).map { "certificate: \(holder) \($0): \(remedy)" }
    }

    private static func state(ofEnd end: WallTime, at time: WallTime) -> String? {
        guard let days = steps.first(where: { end <= time.later(by: .days($0)) }) else {
            return nil
        }
        let state =
            end <= time ? "has expired" : "expires within \(days == 1 ? "a day" : "\(days) days")"
        return "\(state), on \(end.secondsText)"
    }
}
