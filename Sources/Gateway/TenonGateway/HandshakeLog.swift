import TenonCore

/// Logs failed handshakes. Anybody can cause them, so each period has only a few lines.
final class HandshakeLog: Sendable {
    private static let period = Duration.seconds(10)
    private static let linesMax = 5

    private let log: @Sendable (String) -> Void
    private let state = Locked((start: ContinuousClock.now, lines: 0, omitted: 0))

    init(_ log: @escaping @Sendable (String) -> Void) { self.log = log }

    /// Takes a failure. The next line that is written counts the omitted ones.
    func note(_ error: any Error, from address: String) {
        let omitted: Int? = state.withLock { state in
            if .now - state.start >= Self.period { (state.start, state.lines) = (.now, 0) }
            guard state.lines < Self.linesMax else {
                state.omitted += 1
                return nil
            }
            state.lines += 1
            return exchange(&state.omitted, with: 0)
        }
        guard let omitted else { return }
        log(
            "the handshake with \(address) has failed: \(error)"
                + (omitted > 0 ? " (\(omitted) earlier failures have no line)" : ""))
    }
}
