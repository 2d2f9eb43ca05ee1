package import TenonCore
package import TenonWire

/// The state of a watch in the client: one *lane* for each tablet, with the changes that the caller
/// has not taken yet (Rule S11).
///
/// A lane asks for more only when the caller has taken its changes. So a slow caller needs little
/// memory, and delays no other watch.
///
/// A version is reported only when no lane can still receive a part of its transactions (Rule D5).
/// Each answer names the partners of its changes, and only the lanes of these partners must catch
/// up. After a split or a merge, keys can have parts that name another tablet. So each lane must
/// also catch up once, to a version since which its tablet has had the keys.
///
/// - Invariant: Each change is reported once, and the changes of a lane in the order of versions.
/// - Invariant: ``position`` lies before all parts of a transaction, or behind all of them.
package struct WatchProgress: Sendable {
    /// A range of keys, and the version up to which its changes were reported.
    package struct Part: Hashable, Sendable {
        package var from: Bytes
        package var to: Bytes?
        package var version: Timestamp

        package init(from: Bytes, to: Bytes? = nil, version: Timestamp) {
            (self.from, self.to, self.version) = (from, to, version)
        }

        /// Returns the share of the part that lies in a range; nil if there is none.
        package func clipped(from lower: Bytes, to upper: Bytes?) -> Part? {
            let keys = KeyInterval(lower: from, upper: to)
                .clipped(to: KeyInterval(lower: lower, upper: upper))
            return keys.isEmpty ? nil : Part(from: keys.lower, to: keys.upper, version: version)
        }
    }

    /// A request for a lane. A lane has at most one request of each kind under way.
    package struct Poll: Hashable, Sendable {
        let lane: Int
        /// Whether the request waits for a change, instead of getting an answer at once.
        let mayWait: Bool
    }

    private struct Lane {
        let number: Int
        /// The keys, and the version up to which the tablet has sent their changes.
        var part: Part
        /// The tablet of the keys; nil until ``divide(among:)``.
        var tablet: Participant?
        var changes: ArraySlice<VersionedChange> = []
        /// The version up to which the keys may have parts of the transactions in other lanes.
        var sharedThrough = Timestamp.zero
        /// Whether the tablet has not yet told since when it has had the keys.
        var isNew = true

        /// Whether `next` has the following keys of the same tablet, as after a merge.
        func isContinued(by next: Lane) -> Bool {
            tablet != nil && tablet == next.tablet && part.to == next.part.from
        }
    }

    private var lanes: [Lane]
    private var underWay: Set<Poll> = []
    private var nextNumber: Int
    private let isInOrder: Bool
    private var tablets = TabletRanges([])
    /// Whether an answer has named a partner that ``tablets`` lack.
    private var hasUnknownPartner = false
    /// The cluster version in force. Nodes name partners from version 7 on (Rule U1).
    package var logic = ClusterVersion.oldestLive

    package init(_ start: [Part], isInOrder: Bool) {
        lanes = start.enumerated().map { Lane(number: $0, part: $1) }
        nextNumber = lanes.count
        self.isInOrder = isInOrder
    }

    /// The position up to which all changes are reported.
    package var position: [Part] {
        lanes.map { lane in
            var part = lane.part
            part.version = lane.changes.first?.version.previous ?? part.version
            return part
        }
    }

    /// Whether the caller must call ``divide(among:)`` before the next requests.
    package var needsTablets: Bool {
        hasUnknownPartner || lanes.contains { $0.tablet == nil && $0.changes.isEmpty }
    }

    /// Gives each lane its present tablet. A lane over several tablets becomes several, as soon as
    /// the caller has taken its changes.
    ///
    /// - Returns: whether a lane was replaced.
    @discardableResult
    package mutating func divide(among present: [TabletDescriptor]) -> Bool {
        let numberBefore = nextNumber
        tablets = TabletRanges(present)
        hasUnknownPartner = false
        for place in lanes.indices where lanes[place].tablet.map(tablets.isCurrent) == false {
            lanes[place].tablet = nil
        }
        lanes = lanes.flatMap { lane -> [Lane] in
            guard lane.tablet == nil, lane.changes.isEmpty else { return [lane] }
            return present.compactMap { tablet in
                guard let part = lane.part.clipped(from: tablet.lower, to: tablet.upper) else {
                    return nil
                }
                nextNumber += 1
                return Lane(
                    number: nextNumber, part: part,
                    tablet: Participant(tablet: tablet.id, generation: tablet.generation),
                    sharedThrough: lane.sharedThrough)
            }
        }
        return nextNumber > numberBefore
    }

    /// Whether the lanes wait for their partners. A watch in order waits for all lanes instead.
    private var followsPartners: Bool { !isInOrder && lanes.count > 1 && logic >= .safeDefaults }

    /// Returns the version that a lane must reach before other lanes may report up to there.
    private func debt(of lane: Lane) -> Timestamp {
        if isInOrder { return .newest }
        guard followsPartners else { return .zero }
        let mayHaveMoved = lane.isNew || lane.tablet == nil
        return mayHaveMoved && !isPlanted(.watchIgnoresMovedKeys) ? .newest : lane.sharedThrough
    }

    /// Returns the version at which a lane will join the other lanes of its tablet: the highest of
    /// their versions. Returns nil for the only lane of a tablet.
    private func meetingVersion(at place: Int) -> Timestamp? {
        var (first, last) = (place, place)
        while first > 0, lanes[first - 1].isContinued(by: lanes[first]) { first -= 1 }
        while last + 1 < lanes.count, lanes[last].isContinued(by: lanes[last + 1]) { last += 1 }
        return first == last ? nil : lanes[first...last].map(\.part.version).max()
    }

    /// Joins the lanes of a merged tablet that have reported all changes up to the same version.
    private mutating func joinLanes() {
        for place in lanes.indices.dropLast().reversed() {
            let (lane, next) = (lanes[place], lanes[place + 1])
            guard lane.isContinued(by: next), lane.part.version == next.part.version,
                lane.changes.isEmpty, next.changes.isEmpty
            else { continue }
            var part = lane.part
            part.to = next.part.to
            nextNumber += 1
            lanes[place] = Lane(
                number: nextNumber, part: part, tablet: lane.tablet,
                sharedThrough: max(lane.sharedThrough, next.sharedThrough))
            lanes.remove(at: place + 1)
        }
    }

    /// Returns the requests to send now.
    ///
    /// A lane that holds back the changes of others asks its tablet to reach their version (Rule
    /// S8). A partner reaches this version by its own commit. For any other tablet, the request can
    /// cost a log entry.
    package mutating func nextPolls() -> [(poll: Poll, tablet: Participant, request: WatchRequest)]
    {
        joinLanes()
        let waiting = lanes.lazy.compactMap(\.changes.last?.version).max() ?? .zero
        var polls: [(Poll, Participant, WatchRequest)] = []
        for (place, lane) in lanes.enumerated() where lane.changes.isEmpty {
            let meeting = meetingVersion(at: place)
            guard let tablet = lane.tablet, meeting != lane.part.version else { continue }
            var request = WatchRequest(
                from: lane.part.from, to: lane.part.to, after: lane.part.version)
            request.asksForPartners = followsPartners
            let goal = meeting ?? min(waiting, debt(of: lane))
            if followsPartners, lane.isNew, meeting == nil {
                // Any replica can tell since when the tablet has had the keys.
                request.mayWait = false
                request.staleness = .any
            } else if goal > lane.part.version {
                request.reaching = goal
                request.mayWait = false
                request.staleness = .none
            }
            let poll = Poll(lane: lane.number, mayWait: request.mayWait)
            if underWay.insert(poll).inserted { polls.append((poll, tablet, request)) }
        }
        return polls
    }

    /// Takes the answer to a request. Two answers for a lane may overlap.
    package mutating func received(_ batch: ChangeBatch, for poll: Poll) {
        guard let place = end(poll) else { return }
        let known = lanes[place].part.version
        let limit = meetingVersion(at: place) ?? .newest
        lanes[place].changes +=
            batch.changes.drop { $0.version <= known }.prefix { $0.version <= limit }
        lanes[place].part.version = max(known, min(batch.through, limit))
        guard let partners = batch.partners else { return }
        if exchange(&lanes[place].isNew, with: false), !isPlanted(.watchIgnoresMovedKeys) {
            lanes[place].sharedThrough = max(lanes[place].sharedThrough, partners.keysHeldSince)
        }
        if !isPlanted(.watchIgnoresPartners) { expect(partners) }
    }

    /// Lets the lanes of the partners owe their parts. An unknown partner can have any keys.
    private mutating func expect(_ partners: BatchPartners) {
        var unknownThrough = partners.unknownThrough
        for partner in partners.known {
            if let keys = tablets.keys(of: partner.participant) {
                expectParts(in: keys, through: partner.version)
            } else {
                unknownThrough = max(unknownThrough, partner.version)
                hasUnknownPartner = true
            }
        }
        if unknownThrough > .zero { expectParts(in: .everything, through: unknownThrough) }
    }

    private mutating func expectParts(in keys: KeyInterval, through version: Timestamp) {
        let first = lanes.firstPlace { lane in lane.part.to.map { $0 > keys.lower } ?? true }
        let end = lanes.firstPlace { lane in keys.upper.map { lane.part.from >= $0 } ?? false }
        for place in first..<max(first, end) {
            lanes[place].sharedThrough = max(lanes[place].sharedThrough, version)
        }
    }

    /// Notes that a request got no answer. If the tablet was split, the lane is divided again.
    package mutating func failed(_ poll: Poll, hasMoved: Bool) {
        guard let place = end(poll), hasMoved else { return }
        lanes[place].tablet = nil
    }

    /// Returns the index of a request's lane; nil if the lane was divided or joined meanwhile.
    private mutating func end(_ poll: Poll) -> Int? {
        underWay.remove(poll)
        return lanes.firstIndex { $0.number == poll.lane }
    }

    /// Removes and returns the changes of the lowest version that may be reported; nil for none.
    package mutating func nextEvent() -> (version: Timestamp, changes: [Change])? {
        guard let version = lanes.lazy.compactMap(\.changes.first?.version).min(),
            lanes.allSatisfy({ $0.part.version >= min(version, debt(of: $0)) })
        else { return nil }
        var changes: [Change] = []
        for place in lanes.indices {
            let count = lanes[place].changes.prefix { $0.version == version }.count
            changes += lanes[place].changes.prefix(count).map(\.change)
            lanes[place].changes.removeFirst(count)
            // An empty slice would keep its whole answer in memory.
            if lanes[place].changes.isEmpty { lanes[place].changes = [] }
        }
        return (version, changes.arrangedAsEvent())
    }
}
