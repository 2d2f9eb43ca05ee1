package import TenonCore
package import TenonKV

/// A message between the leaders of the directory, the receiver and the source of a merge.
///
/// Each message is a request or a lasting fact. So it may be lost, repeated or late.
package struct MergeMessage: Hashable, Sendable {
    package enum Body: Hashable, Sendable {
        /// Directory to source: is the source small enough? The plan is not recorded yet.
        case measure
        /// The answer, if so.
        case small
        /// Directory to receiver: the plan is recorded.
        case order
        /// Receiver to source: send the page at this position.
        case want(MergePosition)
        /// The answer, with the oldest version at which a scan reads the source.
        case page(MergePage, at: MergePosition, hold: Timestamp)
        /// The answer of a source that cannot continue.
        case refuse(MergeObstacle)
        /// To the source: the receiver will never finish the merge.
        case thaw(MergeObstacle)
        /// Source to directory: the source serves, and will not freeze for this plan.
        case thawed(MergeObstacle)
        /// Source to receiver and directory: the source still waits. After a recovery, both may
        /// have forgotten the plan.
        case frozen
        /// Directory to the receiver of this generation: do all replicas have the merge?
        case confirm(Generation)
        /// The answer, if so (Rule M6).
        case confirmed
    }

    package var plan: TabletMerge
    package var body: Body

    package init(_ body: Body, of plan: TabletMerge) {
        self.plan = plan
        self.body = body
    }

    /// Layout: plan · kind 1 · associated values in the order of the case.
    func encode(to writer: inout ByteWriter) {
        plan.encode(to: &writer)
        writer.uint8(kind)
        switch body {
        case .measure, .small, .order, .frozen, .confirmed: break
        case .want(let position): position.encode(to: &writer)
        case .page(let page, let position, let hold):
            page.encode(to: &writer)
            position.encode(to: &writer)
            writer.identifier(hold)
        case .refuse(let obstacle), .thaw(let obstacle), .thawed(let obstacle):
            writer.uint8(obstacle.rawValue)
        case .confirm(let generation): writer.identifier(generation)
        }
    }

    private var kind: UInt8 {
        switch body {
        case .measure: 1
        case .small: 2
        case .order: 3
        case .want: 4
        case .page: 5
        case .refuse: 6
        case .thaw: 7
        case .thawed: 8
        case .frozen: 9
        case .confirm: 10
        case .confirmed: 11
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        plan = try TabletMerge(from: &reader)
        switch try reader.uint8() {
        case 1: body = .measure
        case 2: body = .small
        case 3: body = .order
        case 4: body = .want(try MergePosition(from: &reader))
        case 5:
            body = .page(
                try MergePage(from: &reader, of: plan.keys), at: try MergePosition(from: &reader),
                hold: try reader.identifier(Timestamp.self))
        case 6: body = .refuse(try MergeObstacle(from: &reader))
        case 7: body = .thaw(try MergeObstacle(from: &reader))
        case 8: body = .thawed(try MergeObstacle(from: &reader))
        case 9: body = .frozen
        case 10: body = .confirm(try reader.identifier(Generation.self))
        case 11: body = .confirmed
        case let kind: throw .unknownKind(field: "message of a merge", value: UInt64(kind))
        }
    }
}
