import NIOHTTP1
import TenonCore

/// A decision of the ``Gatekeeper`` to admit a request, which also holds for later requests of the
/// connection on the same grounds. So these requests need no digest and no search in the rules.
final class Admission {
    /// The inputs of the decision, besides the connection and the time.
    struct Grounds {
        fileprivate let need: Resource.Need
        fileprivate let rules: Int
        fileprivate let host: String?
        fileprivate let origin: String?
        fileprivate let site: String?
        fileprivate let authorization: [UInt8]

        /// - Parameter rules: a number that changes with the access rules.
        init(_ headers: HTTPHeaders, _ need: Resource.Need, rules: Int) {
            self.need = need
            self.rules = rules
            host = headers.first(name: "Host")
            origin = headers.first(name: "Origin")
            site = headers.first(name: "Sec-Fetch-Site")
            authorization = Array((headers.first(name: "Authorization") ?? "").utf8)
        }
    }

    /// The largest size of the headers that a connection keeps between requests, in bytes.
    private static let bytesMax = 1_024

    let visitor: Visitor
    private let grounds: Grounds

    /// Returns nil if the headers are too long to keep.
    init?(of visitor: Visitor, on grounds: Grounds) {
        let sizes = [grounds.host, grounds.origin, grounds.site].map { $0?.utf8.count ?? 0 }
        guard sizes.reduce(grounds.authorization.count, +) <= Self.bytesMax else { return nil }
        self.visitor = visitor
        self.grounds = grounds
    }

    /// Whether the decision holds for another request.
    func covers(_ other: Grounds, at time: WallTime) -> Bool {
        guard time < visitor.validUntil, other.rules == grounds.rules, other.need == grounds.need,
            other.host == grounds.host, other.origin == grounds.origin, other.site == grounds.site,
            other.authorization.count == grounds.authorization.count
        else { return false }
        // Principals share the connections of a proxy, so the time must not depend on the bytes.
        var difference: UInt8 = 0
        for (new, old) in zip(other.authorization, grounds.authorization) {
            difference |= new ^ old
        }
        return difference == 0
    }
}
