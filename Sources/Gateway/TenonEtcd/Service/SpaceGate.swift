/// The kinds of writes, in the order of the space that they need.
enum WriteKind: Int, Comparable {
    case nothing
    /// Deletes rows, and writes only the head.
    case compaction
    /// Also writes to the log. It may use the reserve beyond the quota.
    case deletion
    case addition

    static func < (left: WriteKind, right: WriteKind) -> Bool { left.rawValue < right.rawValue }
}

/// Decides which writes run while space is short. Each refusal stops one more kind for a while.
struct SpaceGate {
    /// It exceeds the time that one turn can add, so a batch that runs again asks for less.
    private static let pause = Duration.seconds(1)

    private var limit = WriteKind.addition
    private var end = Duration.zero

    /// Returns the largest kind that may run.
    func allowed(at now: Duration) -> WriteKind { now < end ? limit : .addition }

    /// Notes that a commit has found no space.
    mutating func noteRefusal(at now: Duration) {
        limit = WriteKind(rawValue: allowed(at: now).rawValue - 1) ?? .nothing
        end = now + Self.pause
    }
}
