internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The part of a read that a single tablet answers, if a border lies between the keys of the read.
///
/// The answer states where it ends, like an answer that is full: a `getMany` has the values of the
/// first keys, and a page has a token. So a workload needs no knowledge of the borders.
struct TabletPart {
    private let body: RequestBody
    private let tablet: Participant
    /// The token that leads to the next tablet; nil if the scan ends in this tablet.
    private var border: PageToken?

    /// Returns nil for a request that needs no division.
    ///
    /// - Parameter founding: the tablet that had all keys of the request at the start.
    init?(of whole: RequestBody, in directory: Directory?, founding: TabletID) {
        let tablets = directory?.tablets.filter { $0.keyspace == .default } ?? []
        let holder: TabletDescriptor?
        switch whole {
        case .getMany(let keys, let at, let staleness) where !keys.isEmpty:
            holder = tablets.last { $0.lower <= keys[0] }
            let bounds = TabletPart.bounds(of: holder)
            body = .getMany(
                keys: Array(keys.prefix(while: bounds.contains)), at: at, staleness: staleness)
        case .scan(var scan):
            holder = TabletPart.holder(of: scan, among: tablets)
            let part = KeyInterval(lower: scan.from, upper: scan.to).clipped(
                to: TabletPart.bounds(of: holder))
            let end = scan.isReversed ? part.lower : part.upper
            if let end, end != (scan.isReversed ? scan.from : scan.to) {
                border = PageToken(key: end, version: nil, isReversed: scan.isReversed)
            }
            (scan.from, scan.to) = (part.lower, part.upper)
            body = .scan(scan)
        default: return nil
        }
        tablet = Participant(
            tablet: holder?.id ?? founding, generation: holder?.generation ?? .first)
    }

    /// Returns a call that fails as moved if the tablet has other keys by now.
    func call(deadline: Instant) -> Call {
        Call(work: .ask(body), route: .part(tablet.tablet, tablet.generation), deadline: deadline)
    }

    /// Returns the tablet's answer as an answer to the whole read.
    func widened(_ end: CallEnd) -> CallEnd {
        guard case .success(.page(let items, nil, let point)) = end else { return end }
        return .success(.page(items, next: border?.encoded(), at: point))
    }

    private static func bounds(of tablet: TabletDescriptor?) -> KeyInterval {
        tablet.map { KeyInterval(lower: $0.lower, upper: $0.upper) } ?? .everything
    }

    private static func holder(of scan: ScanRequest, among tablets: [TabletDescriptor])
        -> TabletDescriptor?
    {
        let position = scan.page.flatMap { try? PageToken($0) }?.key
        guard scan.isReversed else { return tablets.last { $0.lower <= position ?? scan.from } }
        guard let end = position ?? scan.to else { return tablets.last }
        return tablets.last { $0.lower < end }
    }
}

extension Directory {
    /// Whether a border of the default keyspace lies inside `keys`.
    func divides(_ keys: KeyInterval) -> Bool {
        tablet(of: .default, holding: keys.lower)?.upper.map(keys.contains) ?? false
    }
}
