/// The behaviour of a cluster's clients. Every combination of these values is valid.
package struct ClientManners: Hashable, Sendable {
    /// The percentage of calls that make only one attempt. The first refusal or lost connection
    /// ends such a call, so the reported outcome must be true without a retry.
    package var singleAttempts = 0
    /// The percentage of calls before which the client returns to its first directory. The client
    /// then acts like a program with outdated routes.
    package var oldRoutes = 0
    /// Whether `Dispatch` assigns the sessions, with times from the nodes' welcomes (Rule S3).
    /// Otherwise each write brings a session with the right time, as through an HTTP gateway.
    package var takesWelcomedTime = false
    /// Whether the pauses between attempts and between connections stay short. More requests then
    /// meet a node that has just started, or a leader that was just elected.
    package var isEager = false
    /// Whether a border can lie between the keys of a call. A read then covers only its first
    /// ``TabletPart``, and a write ends as invalid. Keys must have no padding.
    package var expectsBorders = false
    /// Whether every second client reaches the nodes only through a load balancer.
    package var hasBalancer = false
    /// The padding of keys and values on their way to the nodes.
    package var stretch = Stretch()

    package init() {}
}
