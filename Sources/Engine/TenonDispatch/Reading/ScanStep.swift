package import TenonCore
package import TenonWire

/// The position of a scan between two pages.
package enum ScanPlace: Hashable, Sendable {
    /// A forward scan continues at the key, and a reversed scan below it. Only the tokens of
    /// older libraries, and of clusters below logic version 4, have this form.
    case border(Bytes)
    /// An encoded `PageToken`, and the tablet that has served the previous page.
    case within(TabletID, token: Bytes)
}

/// One page of a scan over tablets. The position is a key, so tablets may split and merge between
/// two steps (Rule M7).
///
///     repeat {
///         let step = try ScanStep(of: scan, at: place, in: tablets)
///         …                               // send step.request to step.tablet
///         place = step.place(after: next) // keep the place if the tablet has changed
///     } while place != nil
package struct ScanStep: Sendable {
    /// The tablet of the page. The request is valid only for this generation.
    package let tablet: TabletDescriptor
    /// The request for the page, within the keys of ``tablet``.
    package private(set) var request: ScanRequest
    private let keys: KeyInterval

    /// Chooses the next page.
    ///
    /// - Parameters:
    ///   - scan: the whole scan, without a page token.
    ///   - place: the position; nil for the first page.
    ///   - tablets: the tablets of the keyspace, in the order of keys.
    /// - Throws: `invalid` if the position belongs to another scan.
    package init(of scan: ScanRequest, at place: ScanPlace?, in tablets: [TabletDescriptor])
        throws(CallError)
    {
        let keys = KeyInterval(lower: scan.from, upper: scan.to)
        let inside = tablets.drop { $0.keys.clipped(to: keys).isEmpty }
            .prefix { !$0.keys.clipped(to: keys).isEmpty }
        var request = scan
        var found = scan.isReversed ? inside.last : inside.first
        switch place {
        case .border(let key):
            request.page = PageToken(key: key, version: nil, isReversed: scan.isReversed).encoded()
            found = nil
        case .within(let id, let token):
            // If the token cannot be read here, its tablet judges it.
            (request.page, found) = (token, inside.first { $0.id == id })
        case nil: break
        }
        if let token = request.page.flatMap({ try? PageToken($0) }) {
            guard token.isReversed == scan.isReversed,
                keys.contains(token.key) || token.key == keys.upper
            else { throw ScanStep.misfit }
            found =
                inside.last { scan.isReversed ? $0.lower < token.key : $0.lower <= token.key }
                ?? inside.first
            let isAtStart = token.key == (scan.isReversed ? found?.upper : found?.lower)
            if token.version == nil, isAtStart || isPlanted(.scanRestartsTablet) {
                request.page = nil
            }
        }
        guard let found else { throw ScanStep.misfit }
        let part = keys.clipped(to: found.keys)
        (request.from, request.to) = (part.lower, part.upper)
        (self.tablet, self.request, self.keys) = (found, request, keys)
    }

    private static let misfit = CallError(
        .invalid, .notApplied, "the page token does not fit the range")

    /// Returns the position after the page; nil at the end of the scan.
    ///
    /// A border becomes a token without a version. Older libraries pass such a token to the node,
    /// so they too continue at the right key.
    ///
    /// - Parameter next: the token in the node's answer.
    package func place(after next: Bytes?) -> ScanPlace? {
        let token =
            next
            ?? border.map {
                PageToken(key: $0, version: nil, isReversed: request.isReversed).encoded()
            }
        return token.map { .within(tablet.id, token: $0) }
    }

    /// The key at which the scan leaves the tablet; nil if the scan ends in the tablet.
    private var border: Bytes? {
        if request.isReversed { return request.from == keys.lower ? nil : request.from }
        return request.to == keys.upper ? nil : request.to
    }
}
