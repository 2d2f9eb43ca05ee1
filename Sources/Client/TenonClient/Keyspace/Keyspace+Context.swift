internal import TenonCore
package import TenonDispatch
internal import TenonWire

extension Keyspace {
    /// Returns this keyspace with settings for all its calls.
    package func with(_ context: CallContext) -> Keyspace {
        var keyspace = self
        keyspace.context = context
        return keyspace
    }

    /// Returns this keyspace with one deadline for all calls that have no timeout of their own.
    package func ending(after timeout: Duration) -> Keyspace {
        var keyspace = self
        keyspace.defaultEnd = client.deadline(after: timeout)
        return keyspace
    }

    /// Returns the deadline of a call that starts now.
    func endOfCall(after timeout: Duration?) -> Instant {
        if timeout == nil, let defaultEnd { defaultEnd } else { client.deadline(after: timeout) }
    }

    /// The largest size of all values in the result of a call, in bytes.
    package var readBytesMax: Int { context?.readBytesMax ?? .max }

    /// Performs a call with the keyspace's context.
    func perform(_ work: Call.Work, _ route: Call.Route, deadline: Instant)
        async throws(TenonError) -> Answer
    {
        if !confirmsReads, let answer = try await askUnconfirmed(work, route, deadline: deadline) {
            return answer
        }
        return try await client.loop.perform(
            Call(work: work, route: route, deadline: deadline, context: context)
        ).get()
    }
}
