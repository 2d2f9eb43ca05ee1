internal import Logging
internal import TenonDispatch

/// Tells the program's logger about connections.
///
/// The client retries many times per second, so a repeated failure has only the level `trace`.
struct ConnectionLog {
    private let logger: Logger?
    /// The newest failure of each link.
    private var failures: [Int: (problem: String, isDenial: Bool)] = [:]

    init(_ logger: Logger?) { self.logger = logger }

    /// Logs that a socket has connected.
    mutating func opened(_ link: Int, to node: HostAndPort) {
        // TLS refuses a certificate only after the socket has connected, so a denial may persist.
        if failures[link]?.isDenial == false { failures[link] = nil }
        logger?.debug("connection opened", metadata: ["tenon.node": "\(node)"])
    }

    /// Logs that a connection has ended, or could not be opened.
    mutating func failed(_ link: Int, to node: HostAndPort, _ problem: String, isDenial: Bool) {
        guard let logger else { return }
        let isNew = failures.updateValue((problem, isDenial), forKey: link)?.problem != problem
        let level: Logger.Level = isDenial ? .warning : .info
        logger.log(
            level: isNew ? level : .trace, "connection failed",
            metadata: ["tenon.node": "\(node)", "tenon.reason": "\(problem)"])
    }
}
