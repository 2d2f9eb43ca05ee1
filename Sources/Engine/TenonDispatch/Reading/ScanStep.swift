package import TenonCore
package import TenonWire

/// The position of a scan between two pages.
package enum ScanPlace: Hashable, Sendable {
    /// A forward scan continues at the key, and a reversed scan below it. Only tokens that
    /// users have stored before cluster version 4 have this form.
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
    private let cut: Cut?

    /// Chooses the next page.
    ///
    /// - Parameters:
    ///   - scan: the whole scan, without a page token.
    ///   - place: the position; nil for the first page.
    ///   - tablets: the tablets of the keyspace, in the order of keys.
    ///   - cut: the versions of the scan. With nil, each tablet chooses its own, unless the scan
    ///     names one.
    /// - Throws: `invalid` if the position belongs to another scan.
    package init(
        of scan: ScanRequest, at place: ScanPlace?, in tablets: [TabletDescriptor], cut: Cut? = nil
    ) throws(CallError) {
        let keys = KeyInterval(lower: scan.from, upper: scan.to)
        let inside = tablets.drop { $0.keys.clipped(to: keys).isEmpty }
            .prefix { !$0.keys.clipped(to: keys).isEmpty }
        var rest = keys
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
            rest = token.rest(of: keys)
            found =
                inside.last { scan.isReversed ? $0.lower < token.key : $0.lower <= token.key }
                ?? inside.first
            let isAtStart = token.key == (scan.isReversed ? found?.upper : found?.lower)
            if token.version == nil, isAtStart || isPlanted(.scanRestartsTablet) {
                request.page = nil
            }
        }
        guard let found else { throw ScanStep.misfit }
        var part = keys.clipped(to: found.keys)
        if let section = cut?.firstSection(of: rest, isReversed: scan.isReversed) {
            part = part.clipped(to: section.keys)
            request.at = section.version
        }
        request.from = part.lower
        request.to = part.upper
        self.tablet = found
        self.request = request
        self.keys = keys
        self.cut = cut
    }

    private static let misfit = CallError(
        .invalid, .notApplied, "the page token does not fit the range")

    /// Returns the position after the page; nil at the end of the scan.
    ///
    /// - Parameter next: the token in the node's answer.
    package func place(after next: Bytes?) -> ScanPlace? {
        let atBorder = border.map {
            PageToken(key: $0, version: nil, isReversed: request.isReversed)
        }
        guard var token = next.map({ try? PageToken($0) }) ?? atBorder else {
            return next.map { .within(tablet.id, token: $0) }
        }
        if let cut {
            let rest = token.rest(of: keys)
            token.version = cut.firstSection(of: rest, isReversed: token.isReversed).version
        }
        return .within(tablet.id, token: token.encoded())
    }

    /// The key at which the scan leaves the tablet; nil if the scan ends in the tablet.
    private var border: Bytes? {
        if request.isReversed { return request.from == keys.lower ? nil : request.from }
        return request.to == keys.upper ? nil : request.to
    }
}

extension ScanPlace {
    /// The decoded token; nil at a border of the first form, or for a token that is damaged.
    package var token: PageToken? {
        guard case .within(_, let token) = self else { return nil }
        return try? PageToken(token)
    }
}

extension PageToken {
    /// Returns the keys of a scan that are left at this token.
    package func rest(of keys: KeyInterval) -> KeyInterval {
        isReversed
            ? KeyInterval(lower: keys.lower, upper: key)
            : KeyInterval(lower: key, upper: keys.upper)
    }
}
