package import TenonCore
package import TenonKV
package import TenonWire

extension Refusal {
    /// Creates the refusal of a read that the state machine cannot answer.
    package init(_ error: ReadError) {
        switch error {
        case .historyGone(let floor):
            self.init(.historyGone, "the history before version \(floor) is gone")
        case .ahead(let last):
            // Only a page token from another tablet leads here. For all other reads, the replica
            // has already applied the requested version (Rule S8).
            self.init(
                .unavailable, "the tablet is at version \(last), not at the one asked for yet",
                retryAfterMilliseconds: 20)
        case .badToken: self.init(.invalid, "the page token is damaged or of another scan")
        case .outsideTablet: self = .outsideTablet
        }
    }

    /// Creates the refusal of a command that the leader does not propose.
    package init(_ refusal: CommandRefusal) {
        switch refusal {
        case .malformed(.tooLong(let field, let count, let bound)):
            self.init(.tooLarge, "the \(field) has \(count), over the bound of \(bound)")
        case .malformed(let error): self.init(.invalid, "malformed command: \(error)")
        case .notForClients: self.init(.invalid, "clients do not send this command")
        case .noSession: self.init(.invalid, "the write names no session")
        case .sessionBelowMark: self.init(.invalid, "the session says this write is answered")
        case .outsideTablet: self = .outsideTablet
        case .tooLarge(let bytes, let bound):
            self.init(.tooLarge, "the command has \(bytes) bytes, over the bound of \(bound)")
        }
    }
}

extension Refusal {
    fileprivate static let outsideTablet = Refusal(
        .staleDescriptor, "a key lies outside the tablet: ask for the directory")
}

extension Answer {
    /// Creates the answer to a command that was applied with `outcome`.
    ///
    /// If the command names keys of another tablet, the answer is a refusal. The client then sends
    /// the command to that tablet, with the same session.
    package init(_ outcome: Outcome, at point: ReadPoint) {
        if case .notRun(.outsideTablet) = outcome {
            self = .refusal(.outsideTablet)
        } else {
            self = .outcome(outcome, at: point)
        }
    }
}

extension ScanRequest {
    /// The request in the form that the state machine expects.
    package var forMachine: TabletScan {
        TabletScan(
            KeyInterval(lower: from, upper: to), isReversed: isReversed, limit: limit,
            version: at, pageToken: page)
    }
}

extension Refusal {
    /// The refusal of a request that newer rules must decide. The request has not run.
    package static let rulesOutdated = Refusal(
        .unavailable, "this node waits for newer access rules: try again",
        retryAfterMilliseconds: 20)
}
