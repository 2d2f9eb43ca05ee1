/// The placement rules of a keyspace: the loss that the keyspace must survive, and the cities that
/// lead its tablets. The directory stores the policy as the operator typed it.
package struct PlacementPolicy: Hashable, Sendable {
    /// A site that leads all keys that begin with `prefix`.
    package struct Home: Hashable, Sendable {
        package var prefix: Bytes
        /// A city, or a datacenter such as `shanghai/sh1`.
        package var city: String

        package init(prefix: Bytes, city: String) {
            self.prefix = prefix
            self.city = city
        }
    }

    /// The largest loss after which the keyspace keeps all data and continues to serve.
    package var survive: FailureLevel
    package var homes: [Home]
    /// The cities that lead if a home is lost, the preferred city first. After them, any city may
    /// lead.
    package var failover: [String]
    package var reads: ReadMode
    /// The sites in which a write must be durable before it is acknowledged (Rule C6).
    package var acknowledgement: AcknowledgementRule
    /// The accepted age of reads that each city serves from a replica of its own. The planner adds
    /// a learner in each city that has nodes but no voter. Nil: the planner adds no such learners.
    package var localReadsWithin: TimeSpan?

    /// The way in which a leader makes sure that it still leads before it answers a read.
    package enum ReadMode: UInt8, CaseIterable, Sendable {
        /// A quorum answers a heartbeat round, which confirms many reads together (Rule C2).
        case quorum = 0
        /// The leader answers alone while the promises of the voters hold (Rule C3).
        case lease = 1

        package var name: String {
            switch self {
            case .quorum: "quorum"
            case .lease: "lease"
            }
        }
    }

    /// The largest number of homes, and of failover cities.
    package static let homesMax = 256
    /// The valid range of ``localReadsWithin``. No replica can prove an age below a millisecond.
    /// For data that may be older than a day, a backup is the better source.
    package static let localReadsBounds = TimeSpan.milliseconds(1)...TimeSpan.seconds(86_400)

    package init(
        survive: FailureLevel = .node, homes: [Home] = [], failover: [String] = [],
        reads: ReadMode = .quorum, acknowledgement: AcknowledgementRule = .majority,
        localReadsWithin: TimeSpan? = nil
    ) {
        self.survive = survive
        self.homes = homes
        self.failover = failover
        self.reads = reads
        self.acknowledgement = acknowledgement
        self.localReadsWithin = localReadsWithin
    }

    /// The keys at which homes begin or end, in rising order. The directory splits tablets at these
    /// keys, so that all keys of a tablet have the same home.
    package var borders: [Bytes] {
        let all = homes.flatMap { [$0.prefix, $0.prefix.prefixSuccessor] }
        return Set(all.compactMap { $0 }.filter { !$0.isEmpty }).sorted()
    }

    /// Returns the home of all keys from `lower` up to `upper` (nil: to the end). Returns nil if
    /// the keys have no home, or different homes.
    package func home(from lower: Bytes, to upper: Bytes?) -> Home? {
        homes.first { home in
            guard lower.starts(with: home.prefix) else { return false }
            guard let end = home.prefix.prefixSuccessor else { return true }
            return upper.map { $0 <= end } ?? false
        }
    }

    /// Layout:
    ///
    ///     survive 1 · reads 1 · acknowledgement 1 · home count 4 · (prefix, city) … ·
    ///     failover count 4 · cities … · age of local reads in nanoseconds 8, 0 for none
    package func encode(to writer: inout ByteWriter) {
        writer.uint8(survive.rawValue)
        writer.uint8(reads.rawValue)
        writer.uint8(acknowledgement.rawValue)
        writer.uint32(UInt32(homes.count))
        for home in homes {
            writer.lengthPrefixed(home.prefix)
            writer.lengthPrefixed(home.city)
        }
        writer.uint32(UInt32(failover.count))
        for city in failover { writer.lengthPrefixed(city) }
        writer.uint64(localReadsWithin?.nanoseconds ?? 0)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let byte = try reader.uint8()
        guard let survive = FailureLevel(rawValue: byte) else {
            throw .unknownKind(field: "survive", value: UInt64(byte))
        }
        self.survive = survive
        let mode = try reader.uint8()
        guard let reads = ReadMode(rawValue: mode) else {
            throw .unknownKind(field: "reads", value: UInt64(mode))
        }
        self.reads = reads
        acknowledgement = try AcknowledgementRule(from: &reader)
        homes = []
        failover = []
        let most = PlacementPolicy.homesMax
        for _ in 0..<(try reader.count("homes", itemBytes: 8, atMost: most)) {
            homes.append(
                Home(prefix: try reader.key(), city: try PlacementPolicy.city(from: &reader)))
        }
        for _ in 0..<(try reader.count("cities", itemBytes: 4, atMost: most)) {
            failover.append(try PlacementPolicy.city(from: &reader))
        }
        localReadsWithin = try PlacementPolicy.localReads(from: &reader)
    }

    private static func localReads(from reader: inout ByteReader) throws(DecodingError) -> TimeSpan?
    {
        let age = TimeSpan(nanoseconds: try reader.uint64())
        guard age != .zero else { return nil }
        guard localReadsBounds.contains(age) else { throw .malformed("the age of local reads") }
        return age
    }

    private static func city(from reader: inout ByteReader) throws(DecodingError) -> String {
        try reader.lengthPrefixedText("city", atMost: Limits.nameBytesMax)
    }
}
