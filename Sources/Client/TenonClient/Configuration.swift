public import Logging
public import NIOCore
internal import NIOPosix
internal import TenonWire
package import TenonCore

extension TenonClient {
    /// Certificates, timeouts and limits of a client. The defaults suit round trips up to 300 ms.
    public struct Configuration: Sendable {
        /// The longest time for a call, including retries, unless the call has its own timeout.
        public var timeout: Duration = .seconds(5)
        /// The longest time to open a connection.
        public var connectTimeout: Duration = .seconds(1)
        /// The time without an answer after which the client asks whether a node is alive. After
        /// twice this time, the client uses another node. A far node gets more time, by its
        /// measured round trip. A long request or answer that still moves is no silence.
        ///
        /// At its start, the client waits this long for endpoints that accept no connection, and
        /// three times as long for those that accept one and stay silent. They might know of a
        /// recovery.
        public var silenceBound: Duration = .milliseconds(200)
        /// The pause before the first retry. Each further pause is about twice as long.
        public var retryPauseMin: Duration = .milliseconds(10)
        /// The longest pause before a retry.
        public var retryPauseMax: Duration = .milliseconds(100)
        /// The place of the client, for example `city=shanghai,dc=sh1`. Stale reads use the nearest
        /// replica. If the place is empty, they use any replica.
        public var locality = ""
        /// The largest number of concurrent calls. More calls fail as `overloaded`.
        public var callsInFlightMax = 65_536
        /// The largest total size of the keys and values of concurrent calls, in bytes. More calls
        /// fail as `overloaded`.
        public var bytesInFlightMax = 256 << 20

        /// The threads of your program; nil for a thread of the client's own.
        ///
        /// The client uses one event loop of the group, which must come from NIOPosix. Await all
        /// calls and ``TenonClient/TenonClient/shutdown()`` before you shut the group down.
        public var eventLoopGroup: (any EventLoopGroup)?
        /// The logger for changes of connections; nil for no log. It gets no keys, values or tokens.
        public var logger: Logger?

        /// The folder with `client.pem`, `client.key` and `ca.pem`. If nil, the client uses the
        /// folder in the environment variable `TENON_CERTS`. Without both, a client with only
        /// loopback endpoints acts as `admin` of this user's cluster from `tenon cluster start`.
        /// If no such cluster runs there, the client uses `./.tenon/certs/admin`.
        ///
        /// The client checks the files every 10 s, so a new certificate needs no restart.
        public var certificates: String?
        /// Whether the client connects without TLS, to nodes on this machine that run with
        /// `--insecure`. A client that finds no certificates does the same.
        public var isInsecure = false
        /// The token of ``useToken(_:)``; empty for none.
        package var token = Secret.empty

        /// Returns the time by which certificates are checked; nil for this machine's clock.
        package var certificateTime: (@Sendable () -> WallTime)?
        /// Returns whether a transaction's closure must run again although nothing has conflicted.
        /// The client asks once before each commit. Only tests in memory set this.
        package var rerunsClosure: (@Sendable () -> Bool)?
        /// The node that runs in this process; nil if there is none.
        package var localNode: (any LocalNode)?
        /// The world of a test in memory; nil for real sockets and real time.
        package var world: (any SimulatedWorld)?

        /// Makes the client act as the principal of a service token from
        /// `tenon access token create`. The client still needs a certificate.
        public mutating func useToken(_ text: String) { token = Secret(Bytes(text)) }

        /// Creates the default configuration.
        public init() {}

        /// Checks all settings.
        ///
        /// - Throws: ``TenonError/Kind/invalid`` with the name of an invalid setting.
        public func validate() throws {
            try Configuration.check(timeout > .zero, "timeout", "\(timeout)")
            try Configuration.check(connectTimeout > .zero, "connectTimeout", "\(connectTimeout)")
            try Configuration.check(
                silenceBound >= .milliseconds(10), "silenceBound", "\(silenceBound)")
            try Configuration.check(
                retryPauseMin >= .milliseconds(1), "retryPauseMin", "\(retryPauseMin)")
            try Configuration.check(
                retryPauseMax >= retryPauseMin, "retryPauseMax", "\(retryPauseMax)")
            try Configuration.check(
                (1...1_000_000).contains(callsInFlightMax), "callsInFlightMax",
                "\(callsInFlightMax)")
            try Configuration.check(
                bytesInFlightMax >= Limits.frameBytesMax, "bytesInFlightMax",
                "\(bytesInFlightMax)")
            try Configuration.check(
                token.revealed.count <= ClientHello.tokenBytesMax, "token", "\(token)")
            if let eventLoopGroup, ClientBootstrap(validatingGroup: eventLoopGroup) == nil {
                throw TenonError(
                    .invalid, .notApplied,
                    "the setting eventLoopGroup has no sockets: give a MultiThreadedEventLoopGroup")
            }
            _ = try parsedLocality()
        }

        func parsedLocality() throws(TenonError) -> Locality {
            do throws(LocalityError) {
                return try Locality(parsing: locality)
            } catch {
                throw TenonError(
                    .invalid, .notApplied, "the setting locality is wrong: \(error.problem)")
            }
        }

        private static func check(
            _ isFine: Bool, _ setting: String, _ value: String
        ) throws(TenonError) {
            guard isFine else {
                throw TenonError(
                    .invalid, .notApplied, "the setting \(setting) has the invalid value \(value)")
            }
        }
    }
}

extension TimeSpan {
    /// Converts a duration, in whole nanoseconds. A negative duration becomes zero.
    init(_ duration: Duration) {
        let (seconds, attoseconds) = duration.components
        guard seconds >= 0, attoseconds >= 0 else {
            self = .zero
            return
        }
        // The bound of 2^33 seconds (272 years) prevents an overflow of the nanoseconds.
        let bounded = UInt64(min(seconds, 1 << 33))
        self.init(nanoseconds: bounded * 1_000_000_000 + UInt64(attoseconds) / 1_000_000_000)
    }
}
