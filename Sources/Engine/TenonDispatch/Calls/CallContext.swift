package import TenonCore
package import TenonWire

/// The settings that a gateway gives the calls for one of its requests.
package final class CallContext: Sendable {
    /// The session of the write; nil if the client assigns one. The caller can then repeat the
    /// write through any client, and the write runs only once (Rule S3).
    package let session: Session?
    let trace: TraceContext
    /// The largest size of all values that a read of many keys may return, in bytes.
    package let readBytesMax: Int
    /// Counts the large answers of the calls; nil if they have no bound.
    package let claim: (any AnswerClaim)?

    package init(
        session: Session?, trace: TraceContext, readBytesMax: Int, claim: (any AnswerClaim)? = nil
    ) {
        self.claim = claim
        self.session = session
        self.trace = trace
        self.readBytesMax = readBytesMax
    }

    /// Returns `context` with another session.
    package static func replacingSession(of context: CallContext?, by session: Session)
        -> CallContext
    {
        CallContext(
            session: session, trace: context?.trace ?? .none,
            readBytesMax: context?.readBytesMax ?? .max, claim: context?.claim)
    }

    /// The context for sending a refused write again as a new write. Each repetition of the request
    /// derives the same sessions, so it finds the outcome of the last one.
    package var next: CallContext {
        var next = session
        if let sequence = session?.sequence { next?.sequence = sequence.next }
        return CallContext(session: next, trace: trace, readBytesMax: readBytesMax, claim: claim)
    }
}

/// The memory that the answers of a gateway's request hold (Rule Q7).
package protocol AnswerClaim: AnyObject, Sendable {
    /// Counts an answer. Returns false if the answer must be dropped.
    func take(_ bytes: Int, of tablet: TabletID?) -> Bool
    /// Stops counting the answers of a tablet.
    func release(_ tablet: TabletID)
    func releaseAll()
}
