package import TenonCore

/// A command of a merge of tablets. Only leaders propose these commands (Docs/Design/Merges.md).
///
///     receiver:  open ─▶ page … page ─▶ last page        source:  freeze
///                  └───────┴─▶ cancel ─────────────────────────▶ thaw
package struct MergeStep: Hashable, Sendable {
    package enum Action: Hashable, Sendable {
        /// The receiver's store begins to keep the keys of the source.
        case open
        case page(MergePage)
        /// The receiver will never finish this merge.
        case cancel(MergeObstacle)
        /// The source stops serving clients.
        case freeze
        /// The source serves again, and will never freeze for this merge.
        case thaw
    }

    package var plan: TabletMerge
    package var action: Action

    package init(_ action: Action, of plan: TabletMerge) {
        self.plan = plan
        self.action = action
    }

    /// Returns the step in `entry`; nil if the entry has no valid step.
    package init?(_ entry: Entry) {
        guard var reader = entry.mergeStep.map({ ByteReader($0) }),
            let step = try? MergeStep(from: &reader)
        else { return nil }
        self = step
    }

    /// Whether the receiver takes the keys over with this step.
    package var isLast: Bool {
        if case .page(let page) = action { page.next == nil } else { false }
    }

    /// The keys whose values decide about copied expiries, and the keys that lose theirs.
    var reads: [KeyRead] {
        guard case .page(let page) = action else { return [] }
        let ofItems: [KeyRead] = page.items.compactMap {
            switch $0.content {
            case .expiry: KeyRead($0.key, for: .version)
            case .delete: KeyRead($0.key, for: .lifetime)
            case .put, .deleteRange: nil
            }
        }
        return ofItems + page.lifetimes.map { KeyRead($0.key, for: .version) }
    }

    /// The encoded command. Layout: kind 1 · flags 1 · plan · action 1 · page or obstacle.
    package var command: Bytes {
        var writer = ByteWriter()
        writer.uint8(CommandKind.merge.rawValue)
        writer.uint8(0)
        plan.encode(to: &writer)
        switch action {
        case .open: writer.uint8(1)
        case .page(let page):
            writer.uint8(2)
            page.encode(to: &writer)
        case .cancel(let obstacle):
            writer.uint8(3)
            writer.uint8(obstacle.rawValue)
        case .freeze: writer.uint8(4)
        case .thaw: writer.uint8(5)
        }
        return Bytes(writer.take())
    }

    /// Reads the body of a command.
    init(from reader: inout ByteReader) throws(DecodingError) {
        plan = try TabletMerge(from: &reader)
        switch try reader.uint8() {
        case 1: action = .open
        case 2: action = .page(try MergePage(from: &reader, of: plan.keys))
        case 3: action = .cancel(try MergeObstacle(from: &reader))
        case 4: action = .freeze
        case 5: action = .thaw
        case let kind: throw .unknownKind(field: "step of a merge", value: UInt64(kind))
        }
    }
}
