package import TenonCore

/// The changes of a cluster's role (Rule B8). `Tests/Models/standby.pml` has the same steps.
extension Pairing {
    package enum Step: Hashable, Sendable {
        /// Stops the writes for a switch-over.
        case yield
        /// Takes writes again. The partner must have committed ``cancel(_:)`` for this stamp.
        case resume
        /// Stops the writes, because the partner has this higher term.
        case depose(by: UInt32)
        /// Records a version above all writes, after each tablet has confirmed the fence.
        case confirmFence(at: Timestamp)
        /// Becomes the standby of a partner with this term and this promotion.
        case follow(term: UInt32, Takeover)
        /// Lets only the follower process with this number write.
        case admit(run: UInt32)
        /// Stops the follower, for a promotion above the partner's term.
        case prepare(above: UInt32, Takeover)
        /// Ends an unfinished promotion, and refuses all later answers to this stamp.
        case cancel(Timestamp)
        /// Lets clients write above this version.
        case open(since: Timestamp)
        /// Closes the window of a forced promotion.
        case notePartnerFence(at: Timestamp)

        /// Whether the follower may take the step while its cluster is the primary.
        package var isOfFollower: Bool {
            switch self {
            case .depose, .notePartnerFence: true
            default: false
            }
        }
    }

    /// Returns the record after a step.
    ///
    /// - Parameter progress: the state of the follower; nil if the cluster has never followed.
    package func after(
        _ step: Step, progress: StandbyProgress?, in epoch: Epoch, at now: Timestamp
    ) throws(Refusal) -> Pairing {
        var next = self
        switch (step, role) {
        case (.yield, .primary): next.leave(as: .yielding, at: now)
        case (.resume, .yielding): next.role = .primary
        case (.depose(let higher), .primary) where higher > term:
            next.leave(as: .deposed, at: now)
            next.partnerTerm = higher
        case (.depose(let higher), .yielding) where higher > term:
            next.role = .deposed
            // A recovery can bring back a fence that the cluster has lifted since.
            if epoch != self.epoch { next.fencedAt = .zero }
            next.partnerTerm = higher
        case (.confirmFence(let version), .yielding), (.confirmFence(let version), .deposed):
            if fencedAt == .zero { next.fencedAt = version }
        case (.follow(let higher, let takeover), .yielding),
            (.follow(let higher, let takeover), .deposed):
            guard higher > term, fencedAt > .zero,
                role == .deposed || losesNothing(in: takeover, now: epoch)
            else { throw refusal(of: step) }
            next.role = .standby
            next.partnerTerm = higher
            next.leftAt = min(leftAt, takeover.since)
        case (.admit(let run), .standby): next.run = run
        case (.prepare(let known, let takeover), .standby):
            next.takeover = try checked(takeover, progress, in: epoch)
            next.role = .promoting
            next.partnerTerm = max(partnerTerm, known)
        case (.prepare(let known, let takeover), .yielding) where takeover.isForced,
            (.prepare(let known, let takeover), .deposed) where takeover.isForced:
            next.takeover = Takeover()
            next.role = .promoting
            // The partner may have answered the yield with the next term.
            next.partnerTerm = max(partnerTerm, known, term + 1)
        case (.cancel(let answered), .standby), (.cancel(let answered), .promoting):
            guard role == .standby || takeover?.from != .zero else { throw refusal(of: step) }
            if !isPlanted(.takeBackForgotten) { next.spent = max(spent, answered) }
            next.role = .standby
        case (.open(let since), .promoting) where !mayLackWrites(in: epoch):
            try next.open(since: since)
        case (.notePartnerFence(let version), _): next.takeover?.partnerFencedAt = version
        default: throw refusal(of: step)
        }
        if next.role != role {
            next.stamp = max(now, stamp.next)
            next.epoch = epoch
        }
        return next
    }

    /// Returns the step that follows from the partner's record, which may be old; nil for none.
    package func step(knowing partner: Pairing, in epoch: Epoch) -> Step? {
        switch role {
        case .primary where partner.term > term: return .depose(by: partner.term)
        case .primary:
            let hasLeft =
                partner.role == .standby || partner.role == .deposed && partner.fencedAt > .zero
            guard hasLeft, partner.partnerTerm >= term, takeover?.partnerFencedAt == .zero else {
                return nil
            }
            return .notePartnerFence(at: max(partner.fencedAt, Timestamp(1)))
        case .yielding where partner.term > term:
            guard let takeover = partner.takeover, losesNothing(in: takeover, now: epoch) else {
                return .depose(by: partner.term)
            }
            return .follow(term: partner.term, takeover)
        default: return nil
        }
    }

    /// Whether the partner has all writes of this cluster after its promotion.
    package func losesNothing(in takeover: Takeover, now epoch: Epoch) -> Bool {
        role == .yielding && takeover.answers == stamp && epoch == self.epoch
    }

    /// Whether a recovery since ``Step/prepare(above:_:)`` may have lost writes of the follower.
    package func mayLackWrites(in epoch: Epoch) -> Bool {
        epoch != self.epoch && takeover?.from != .zero
    }

    private mutating func leave(as role: Role, at now: Timestamp) {
        self.role = role
        fencedAt = .zero
        leftAt = now
    }

    /// Returns the takeover of a standby that has a whole state, and all writes of a planned one.
    private func checked(_ wanted: Takeover, _ progress: StandbyProgress?, in epoch: Epoch)
        throws(Refusal) -> Takeover
    {
        guard let progress, progress.isWhole(in: epoch) else {
            throw Refusal(
                .invalid,
                "the standby has only a part of a round: let `tenon standby run` finish it")
        }
        guard wanted.isForced || wanted.answers > spent else {
            throw Refusal(.invalid, "the switch-over was taken back: begin another one")
        }
        guard wanted.from <= progress.through else {
            throw Refusal(.invalid, "the standby lacks writes: see `tenon standby status`")
        }
        var takeover = Takeover()
        takeover.answers = wanted.answers
        takeover.from = progress.through
        if !wanted.isForced { takeover.partnerFencedAt = wanted.from }
        return takeover
    }

    private mutating func open(since: Timestamp) throws(Refusal) {
        let highest = max(term, partnerTerm)
        guard highest + 2 < Self.termMax else { throw Refusal(.invalid, "no term is left") }
        term = highest + (highest % 2 == term % 2 ? 2 : 1)
        role = .primary
        spent = max(spent, takeover?.answers ?? .zero)
        takeover?.since = since
        gaps.append(min(max(leftAt, gaps.last?.upperBound ?? .zero), since)..<since)
        guard gaps.count > Self.gapsMax else { return }
        let oldest = gaps.removeFirst()
        gaps[0] = min(oldest.lowerBound, gaps[0].lowerBound)..<gaps[0].upperBound
    }

    private func refusal(of step: Step) -> Refusal {
        Refusal(
            .invalid,
            "a cluster with the role \(role.name) cannot \(step.name): see `tenon standby status`")
    }
}

extension Pairing.Step: WireValue {
    /// The verb for messages and for the audit log.
    package var name: String {
        switch self {
        case .yield: "yield"
        case .resume: "resume"
        case .depose: "step down"
        case .confirmFence: "confirm a fence"
        case .follow: "follow"
        case .admit: "admit a follower"
        case .prepare(_, let takeover): takeover.isForced ? "take over by force" : "take over"
        case .cancel: "cancel a promotion"
        case .open: "open"
        case .notePartnerFence: "close the window"
        }
    }

    /// Layout: kind 1 · associated values in the order of the case.
    package func encode(to writer: inout ByteWriter) {
        func write(_ kind: UInt8, _ version: Timestamp) {
            writer.uint8(kind)
            writer.identifier(version)
        }
        func write(_ kind: UInt8, _ number: UInt32, _ takeover: Pairing.Takeover? = nil) {
            writer.uint8(kind)
            writer.uint32(number)
            takeover?.encode(to: &writer)
        }
        switch self {
        case .yield: writer.uint8(1)
        case .resume: writer.uint8(2)
        case .depose(let term): write(3, term)
        case .confirmFence(let version): write(4, version)
        case .follow(let term, let takeover): write(5, term, takeover)
        case .admit(let run): write(6, run)
        case .prepare(let term, let takeover): write(7, term, takeover)
        case .cancel(let stamp): write(8, stamp)
        case .open(let version): write(9, version)
        case .notePartnerFence(let version): write(10, version)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        switch try reader.uint8() {
        case 1: self = .yield
        case 2: self = .resume
        case 3: self = .depose(by: try reader.term())
        case 4: self = .confirmFence(at: try reader.version())
        case 5: self = .follow(term: try reader.term(), try Pairing.Takeover(from: &reader))
        case 6: self = .admit(run: try reader.uint32())
        case 7: self = .prepare(above: try reader.term(), try Pairing.Takeover(from: &reader))
        case 8: self = .cancel(try reader.version())
        case 9: self = .open(since: try reader.version())
        case 10: self = .notePartnerFence(at: try reader.version())
        case let kind: throw .unknownKind(field: "step of a pair", value: UInt64(kind))
        }
    }
}
