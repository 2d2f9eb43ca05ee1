import TenonCore

extension NodeStatus {
    fileprivate static let textBytesMax = 1_024
    fileprivate static let shortTextBytesMax = 256
    /// The largest numbers of tablets and peers in a status. A node omits the rest.
    private static let tabletsMax = 100_000
    private static let peersMax = 1_000
    /// With more tablets, their ``Tablet/space`` might not fit into a frame, and the node omits it.
    private static let spacesMax = 40_000
    private static let warningsMax = 16
    /// The space for long health texts, in bytes, in addition to ``Tablet/shortHealthBytes`` for
    /// each tablet. With this bound, the status of a node with very many damaged tablets fits into
    /// a frame.
    private static let healthBytesMax = 512 << 10

    /// Layout:
    ///
    ///     node 4 · name · cluster 16 · boot 8 · epoch 8 · uptime 8 · state · security ·
    ///     counters (count 4, 8 each) · peers (count 4) · tablets (count 4) · clock ·
    ///     warnings (count 4) · audit tablet 8 · unready reasons (count 4) · release ·
    ///     HTTP origin · cluster versions 4 · client protocol 2 ·
    ///     later fields: the space of the first tablets (count 4) · (flag 1, encryption) ·
    ///     time ahead 8 · for each peer: rate 8, queue 8, full 1 · (flag 1, master key) ·
    ///     the subject of each warning
    func encode(to writer: inout ByteWriter) {
        writer.identifier(node)
        writer.lengthPrefixed(name)
        writer.identifier(cluster)
        writer.identifier(boot)
        writer.identifier(epoch)
        writer.uint64(uptimeMilliseconds)
        writer.lengthPrefixed(state, cutAt: NodeStatus.textBytesMax)
        writer.lengthPrefixed(security, cutAt: NodeStatus.textBytesMax)
        writer.uint32(UInt32(Counters.fields.count))
        for field in Counters.fields { writer.uint64(counters[keyPath: field]) }
        writer.uint32(UInt32(min(peers.count, NodeStatus.peersMax)))
        for peer in peers.prefix(NodeStatus.peersMax) { peer.encode(to: &writer) }
        writer.uint32(UInt32(min(tablets.count, NodeStatus.tabletsMax)))
        var healthBytesLeft = NodeStatus.healthBytesMax
        for tablet in tablets.prefix(NodeStatus.tabletsMax) {
            tablet.encode(to: &writer, healthBytesLeft: &healthBytesLeft)
        }
        clock.encode(to: &writer)
        writer.list(Array(warnings.prefix(NodeStatus.warningsMax)))
        writer.identifier(auditTablet)
        writer.list(unreadyReasons)
        release.encode(to: &writer)
        httpOrigin.encode(to: &writer)
        writer.identifier(programLogic)
        writer.identifier(folderLogic)
        writer.uint16(clientProtocol)
        let spaces = tablets.prefix { $0.space != nil }.compactMap(\.space)
        writer.laterFields {
            $0.list(tablets.count <= NodeStatus.spacesMax ? spaces : [])
            $0.flag(encryption != nil)
            encryption?.encode(to: &$0)
            $0.uint64(clock.aheadMilliseconds)
            for peer in peers.prefix(NodeStatus.peersMax) {
                $0.uint64(peer.bytesPerSecond)
                $0.uint64(peer.queuedBytes)
                $0.flag(peer.isFull)
            }
            guard masterKey != nil || !problems.isEmpty else { return }
            $0.flag(masterKey != nil)
            masterKey?.encode(to: &$0)
            for problem in problems.prefix(NodeStatus.warningsMax) {
                problem.encodeSubject(to: &$0)
            }
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        node = try reader.identifier(NodeID.self)
        name = try reader.lengthPrefixedText("name", atMost: Limits.nameBytesMax)
        cluster = try reader.identifier(ClusterID.self)
        boot = try reader.identifier(BootNumber.self)
        epoch = try reader.identifier(Epoch.self)
        uptimeMilliseconds = try reader.uint64()
        state = try reader.lengthPrefixedText("state", atMost: NodeStatus.textBytesMax)
        security = try reader.lengthPrefixedText("security", atMost: NodeStatus.textBytesMax)
        let counterCount = try reader.count("counters", itemBytes: 8, atMost: 1_000)
        for place in 0..<counterCount {
            let value = try reader.uint64()
            if place < Counters.fields.count { counters[keyPath: Counters.fields[place]] = value }
        }
        for _ in 0..<(try reader.count("peers", itemBytes: 17, atMost: NodeStatus.peersMax)) {
            peers.append(try Peer(from: &reader))
        }
        for _ in 0..<(try reader.count("tablets", itemBytes: 100, atMost: NodeStatus.tabletsMax)) {
            tablets.append(try Tablet(from: &reader))
        }
        clock = try Clock(from: &reader)
        let texts: [String] = try reader.list("warnings", atMost: NodeStatus.warningsMax)
        problems = texts.map { NodeWarning(.unknown, $0) }
        auditTablet = try reader.identifier(TabletID.self)
        unreadyReasons = try reader.list("reasons", atMost: NodeStatus.warningsMax)
        release = try String(from: &reader)
        httpOrigin = try String(from: &reader)
        programLogic = try reader.identifier(ClusterVersion.self)
        folderLogic = try reader.identifier(ClusterVersion.self)
        clientProtocol = try reader.uint16()
        var later = try reader.laterFields()
        guard !later.isAtEnd else { return }
        let spaces: [ReplicaSpace] = try later.list("spaces", atMost: tablets.count)
        for (place, space) in spaces.enumerated() { tablets[place].space = space }
        guard !later.isAtEnd else { return }
        if try later.flag("encryption") { encryption = try EncryptionStatus(from: &later) }
        guard !later.isAtEnd else { return }
        clock.aheadMilliseconds = try later.uint64()
        guard !later.isAtEnd else { return }
        for place in peers.indices {
            peers[place].bytesPerSecond = try later.uint64()
            peers[place].queuedBytes = try later.uint64()
            peers[place].isFull = try later.flag("full")
        }
        guard !later.isAtEnd else { return }
        if try later.flag("master key") { masterKey = try MasterKeyHealth(from: &later) }
        guard !later.isAtEnd else { return }
        for place in problems.indices { try problems[place].readSubject(from: &later) }
    }
}

extension NodeStatus.Clock {
    /// Layout: state · time 8 · error 8 · step 8 · known 4 · members 4.
    func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(state, cutAt: NodeStatus.shortTextBytesMax)
        writer.uint64(time.milliseconds)
        writer.integer(errorMilliseconds)
        writer.integer(stepMilliseconds)
        writer.uint32(known)
        writer.uint32(members)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        state = try reader.lengthPrefixedText("clock", atMost: NodeStatus.shortTextBytesMax)
        time = WallTime(milliseconds: try reader.uint64())
        errorMilliseconds = try reader.integer(Int64.self)
        stepMilliseconds = try reader.integer(Int64.self)
        known = try reader.uint32()
        members = try reader.uint32()
    }
}

extension NodeStatus.Peer {
    /// Layout: node 4 · connected 1 · round trip 8 · problem · answering 1 · relay 4.
    func encode(to writer: inout ByteWriter) {
        writer.identifier(node)
        writer.flag(isConnected)
        writer.uint64(roundTripMicroseconds)
        writer.lengthPrefixed(problem, cutAt: NodeStatus.shortTextBytesMax)
        writer.flag(isAnswering)
        writer.identifier(relay)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        node = try reader.identifier(NodeID.self)
        isConnected = try reader.flag("connected")
        roundTripMicroseconds = try reader.uint64()
        problem = try reader.lengthPrefixedText("problem", atMost: NodeStatus.shortTextBytesMax)
        isAnswering = try reader.flag("answering")
        relay = try reader.identifier(NodeID.self)
    }
}

extension NodeStatus.Tablet {
    /// The size that ``health`` may always have, in bytes.
    private static let shortHealthBytes = 8
    private static let roleBytesMax = 16

    /// Layout: tablet 8 · role · leader 4 · fourteen numbers of 8 · keyspace 4 ·
    /// requests per second 4 · health.
    ///
    /// - Parameter healthBytesLeft: The space that longer ``health`` texts may still use in this
    ///   status, in bytes.
    func encode(to writer: inout ByteWriter, healthBytesLeft: inout Int) {
        writer.identifier(tablet)
        writer.lengthPrefixed(role, cutAt: Self.roleBytesMax)
        writer.identifier(leader)
        for number in [
            term, first, last, commit, applied, flushed, lastVersion.rawValue,
            historyFloor.rawValue, oldestScan.rawValue, logDigest, contentDigest,
            contentDigestVersion.rawValue, bytesOnDisk, sessions,
        ] {
            writer.uint64(number)
        }
        writer.identifier(keyspace)
        writer.uint32(requestsPerSecond)
        let healthBytes = min(
            health.utf8.count, NodeStatus.textBytesMax, Self.shortHealthBytes + healthBytesLeft)
        healthBytesLeft -= max(0, healthBytes - Self.shortHealthBytes)
        writer.lengthPrefixed(health, cutAt: healthBytes)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        tablet = try reader.identifier(TabletID.self)
        role = try reader.lengthPrefixedText("role", atMost: Self.roleBytesMax)
        leader = try reader.identifier(NodeID.self)
        term = try reader.uint64()
        first = try reader.uint64()
        last = try reader.uint64()
        commit = try reader.uint64()
        applied = try reader.uint64()
        flushed = try reader.uint64()
        lastVersion = try reader.identifier(Timestamp.self)
        historyFloor = try reader.identifier(Timestamp.self)
        oldestScan = try reader.identifier(Timestamp.self)
        logDigest = try reader.uint64()
        contentDigest = try reader.uint64()
        contentDigestVersion = try reader.identifier(Timestamp.self)
        bytesOnDisk = try reader.uint64()
        sessions = try reader.uint64()
        keyspace = try reader.identifier(KeyspaceID.self)
        requestsPerSecond = try reader.uint32()
        health = try reader.lengthPrefixedText("health", atMost: NodeStatus.textBytesMax)
    }
}
