internal import TenonCore

/// The operations of one tablet, and the lower bounds that real time sets for their versions. An
/// operation never has a lower version than an answer that came before its request.
struct RealTimeOrder {
    /// The whole history. Other fields refer to an operation by its index in this list.
    let history: [HistoryOperation]
    /// The indexes of the tablet's operations, and of all writes of unknown outcome.
    let places: [Int]
    let sections: KeySections
    /// The sections of each operation of the history.
    let spans: [Range<Int>]
    /// For each operation of the history, the highest version that an answer had reported before
    /// the request.
    private(set) var floors: [Timestamp]
    /// The first operation whose version is too low; nil if there is none.
    private(set) var violation: Violation?

    /// The fields of an operation that the comparison needs often.
    private struct Moment {
        var place: Int
        var sentAt: Instant
        var endsAt: Instant
        var point: Timestamp
        var reached: Timestamp
        /// Whether the point shows the progress of the tablet. The point of a read at a fixed
        /// version does not.
        var tellsTime: Bool
        var isApplied: Bool

        init(_ operation: HistoryOperation, at place: Int) {
            self.place = place
            sentAt = operation.sentAt
            endsAt = operation.endsAt
            point = operation.point
            reached = operation.reachedPoint
            tellsTime =
                operation.asOf == nil && operation.at != nil && operation.result != .unknown
            isApplied = operation.isApplied
        }
    }

    /// - Complexity: O(n log n).
    init(of history: [HistoryOperation], places: [Int], _ sections: KeySections) {
        self.history = history
        self.places = places
        self.sections = sections
        spans = history.map(sections.sections)
        floors = Array(repeating: .zero, count: history.count)
        for section in 0..<sections.count {
            compare(
                places.filter { spans[$0].contains(section) }.map { Moment(history[$0], at: $0) })
        }
        if violation == nil { checkOwnPoints() }
    }

    /// Compares the operations of one section, and raises their floors.
    private mutating func compare(_ moments: [Moment]) {
        let sent = moments.sorted { $0.sentAt < $1.sentAt }
        let answered = moments.filter(\.tellsTime).sorted { $0.endsAt < $1.endsAt }
        var highest: Moment?
        var answeredCount = 0
        for moment in sent {
            while answeredCount < answered.count, answered[answeredCount].endsAt < moment.sentAt {
                let candidate = answered[answeredCount]
                answeredCount += 1
                if highest.map({ $0.reached < candidate.reached }) ?? true { highest = candidate }
            }
            guard let highest else { continue }
            floors[moment.place] = max(floors[moment.place], highest.reached)
            if violation == nil { check(moment, after: highest) }
        }
    }

    private mutating func check(_ moment: Moment, after highest: Moment) {
        guard moment.tellsTime else { return }
        let floor = highest.reached
        guard moment.point < floor || (moment.isApplied && moment.point == floor) else { return }
        violation = Violation(
            explanation: "stands at \(moment.point), but \(floor) was answered before it was "
                + "sent",
            culprit: history[moment.place], context: [history[highest.place]])
    }

    /// Checks that no write has a higher version than its answer.
    private mutating func checkOwnPoints() {
        let early = places.first { place in
            guard history[place].isApplied, let version = history[place].version else {
                return false
            }
            return history[place].at.map { $0.version < version } ?? false
        }
        guard let early else { return }
        violation = Violation(
            explanation: "its version lies above the point of its answer", culprit: history[early])
    }
}
