package import TenonCore
package import TenonWire

/// The state of a watch in the client: one *lane* for each tablet, with the changes that the caller
/// has not taken yet (Rule S11).
///
/// A lane asks for more only when the caller has taken its changes. So a slow caller needs little
/// memory, and delays no other watch.
///
/// - Invariant: Each change is reported once, and the changes of a lane in the order of versions.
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
        /// Whether the request moves the tablet's clock, instead of waiting for a change.
        let isReaching: Bool
    }

    private struct Lane {
        let number: Int
        /// The keys, and the version up to which the tablet has sent their changes.
        var part: Part
        /// The tablet of the keys; nil until ``divide(among:)``.
        var tablet: Participant?
        var changes: ArraySlice<VersionedChange> = []

        /// Whether `next` has the following keys of the same tablet, as after a merge.
        func isContinued(by next: Lane) -> Bool {
            tablet != nil && tablet == next.tablet && part.to == next.part.from
        }
    }

    private var lanes: [Lane]
    private var underWay: Set<Poll> = []
    private var nextNumber: Int
    private let isInOrder: Bool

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

    /// Whether a lane needs ``divide(among:)`` before it can ask.
    package var needsTablets: Bool { lanes.contains { $0.tablet == nil && $0.changes.isEmpty } }

    /// Gives each lane without a tablet its tablet. A lane over several tablets becomes several.
    package mutating func divide(among tablets: [TabletDescriptor]) {
        lanes = lanes.flatMap { lane -> [Lane] in
            guard lane.tablet == nil, lane.changes.isEmpty else { return [lane] }
            return tablets.compactMap { tablet in
                guard let part = lane.part.clipped(from: tablet.lower, to: tablet.upper) else {
                    return nil
                }
                nextNumber += 1
                return Lane(
                    number: nextNumber, part: part,
                    tablet: Participant(tablet: tablet.id, generation: tablet.generation))
            }
        }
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
            lanes[place] = Lane(number: nextNumber, part: part, tablet: lane.tablet)
            lanes.remove(at: place + 1)
        }
    }

    /// Returns the requests to send now.
    ///
    /// For one order over tablets, an idle tablet must promise that it has no older change. Its
    /// request makes the tablet reach the newest version that waits here (Rule S8).
    package mutating func nextPolls() -> [(poll: Poll, tablet: Participant, request: WatchRequest)]
    {
        joinLanes()
        let waiting = isInOrder ? lanes.compactMap(\.changes.last?.version).max() : nil
        var polls: [(Poll, Participant, WatchRequest)] = []
        for (place, lane) in lanes.enumerated() where lane.changes.isEmpty {
            let meeting = meetingVersion(at: place)
            guard let tablet = lane.tablet, meeting != lane.part.version else { continue }
            var request = WatchRequest(
                from: lane.part.from, to: lane.part.to, after: lane.part.version)
            if let goal = meeting ?? waiting, goal > lane.part.version {
                (request.reaching, request.mayWait, request.staleness) = (goal, false, .none)
            }
            let poll = Poll(lane: lane.number, isReaching: request.reaching != nil)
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
        guard let version = lanes.compactMap(\.changes.first?.version).min(),
            !isInOrder || lanes.allSatisfy({ $0.part.version >= version })
        else { return nil }
        var changes: [Change] = []
        for place in lanes.indices {
            let count = lanes[place].changes.prefix { $0.version == version }.count
            // A replica has the transactions of one version in the order of their commits.
            let written = lanes[place].changes.prefix(count).map(\.change)
            changes +=
                isPlanted(.watchKeepsWriteOrder) ? written : written.sorted { $0.precedes($1) }
            lanes[place].changes.removeFirst(count)
            // An empty slice would keep its whole answer in memory.
            if lanes[place].changes.isEmpty { lanes[place].changes = [] }
        }
        return (version, changes)
    }
}

extension Change {
    /// The order within a version: deletions of ranges first, then the keys as in a scan.
    fileprivate func precedes(_ other: Change) -> Bool {
        isOfRange == other.isOfRange ? key < other.key : isOfRange
    }

    private var isOfRange: Bool { if case .deleteRange = self { true } else { false } }
}
