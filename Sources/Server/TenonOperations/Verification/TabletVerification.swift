package import TenonClient
package import TenonCore
package import TenonWire

/// The content digests of a tablet's replicas at one version, compared with a client's scan.
package struct TabletVerification: Sendable {
    /// The state of a replica after the digests were computed.
    struct Replica: Sendable {
        let node: String
        /// The content digest; nil if the replica has none at this version.
        let digest: UInt64?
        /// The reason why the digest is missing, or damage of the replica; otherwise empty.
        let problem: String
    }

    package let tablet: TabletID
    let version: Version
    /// The digest of the scan; nil if the client may not scan the tablet.
    let scanned: UInt64?
    /// The number of keys in the scan.
    let items: Int
    /// Whether another tablet answered a part of the scan, because the tablet was split.
    let isSplit: Bool
    let replicas: [Replica]

    /// The digest that all replicas must have: that of the scan, or else the most frequent one.
    private var expected: UInt64 {
        let digests = replicas.compactMap(\.digest)
        func frequency(of digest: UInt64) -> Int { digests.count { $0 == digest } }
        return scanned ?? digests.max { frequency(of: $0) < frequency(of: $1) } ?? 0
    }

    /// Whether every replica is whole and has the expected digest.
    package var holds: Bool { replicas.allSatisfy { fault(of: $0) == nil } }

    /// Whether the tablet was split, moved or dropped during the verification. The replicas and the
    /// scan can then have different keys.
    ///
    /// - Parameters:
    ///   - directory: the directory after the verification.
    ///   - descriptor: the tablet before the verification.
    func isOutdated(in directory: Directory, since descriptor: TabletDescriptor) -> Bool {
        guard let newest = directory.tablets.first(where: { $0.id == tablet }) else { return true }
        return isSplit || newest.isNewer(than: descriptor) || !directory.serves(newest)
    }
}

extension TabletVerification {
    /// The number of times that the command waits for a node that does not answer. A busy node may
    /// miss a request.
    private static let silencesMax = 4
    /// The time before such a node is asked again.
    private static let silencePause = Duration.milliseconds(500)
    /// The wait before the first look for a split or merge. Each further look comes
    /// after twice the time, because it reads the whole directory.
    private static let firstLook = Duration.seconds(2)

    /// Verifies a tablet. Returns nil if this has failed because the tablet was split, merged,
    /// moved or dropped.
    package static func attempt(
        _ tablet: TabletDescriptor, in directory: Directory, _ client: TenonClient,
        _ pace: VerificationPace, patience: Duration
    ) async throws -> TabletVerification? {
        let result: TabletVerification
        do {
            result = try await TabletVerification(
                of: tablet, in: directory, asking: client, patience: patience, pace: pace)
        } catch {
            if try await pace.directory().servesSameKeys(as: tablet) { throw error }
            return nil
        }
        guard !result.holds else { return result }
        // A difference proves nothing if the tablet has changed: the caller verifies it again.
        return result.isOutdated(in: try await pace.directory(), since: tablet) ? nil : result
    }

    /// Orders the content digests, waits for the replicas, and scans the tablet at the same
    /// version.
    ///
    /// The wait ends when each whole replica that answers has its digest, or after `patience`.
    ///
    /// - Throws: ``TenonError`` if no replica has a new digest after the wait, or if a split or
    ///   merge has ended the replicas' scans.
    private init(
        of descriptor: TabletDescriptor, in directory: Directory,
        asking client: TenonClient, patience: Duration, pace: VerificationPace
    ) async throws {
        let start = ContinuousClock.now
        var report = try await pace.status()
        let before = report.newestDigest(of: descriptor.id)
        func orderDigests() async throws -> DigestOrder {
            try await client.computeContentDigest(of: descriptor.id)
            return DigestOrder(for: descriptor.id, witnesses: descriptor.witnesses, after: report)
        }
        var order = try await orderDigests()
        var silences = 0
        var nextLook = TabletVerification.firstLook
        while .now - start < patience {
            let isSilent = report.hasSilentReplica(of: descriptor, except: await pace.absentNodes)
            let isAskedAgain = isSilent && silences < TabletVerification.silencesMax
            guard !order.isFulfilled(in: report) || isAskedAgain else { break }
            if isSilent { silences += 1 }
            if .now - start >= nextLook {
                nextLook = (.now - start) * 2
                if let later = try? await pace.directory(), !later.servesSameKeys(as: descriptor) {
                    throw TenonError(
                        .unavailable, .notApplied, "tablet \(descriptor.id) has other keys now")
                }
            }
            // Nodes do not announce a complete digest, so the command polls their status.
            try await Task.sleep(
                for: isSilent ? TabletVerification.silencePause : .milliseconds(50))
            report = try await pace.status()
            if order.isLost(in: report) { order = try await orderDigests() }
        }
        let version = report.newestDigest(of: descriptor.id)
        guard version > before else {
            throw TenonError(
                .unavailable, .notApplied,
                "no replica of tablet \(descriptor.id) made its digest in \(patience) (--patience)")
        }
        tablet = descriptor.id
        self.version = version
        let members = Set((descriptor.voters + descriptor.learners).withData.map(\.node))
        replicas = report.nodes.filter { members.contains($0.node.id) }
            .map { $0.replica(of: descriptor.id, at: version) }
        let keyspace = directory.keyspace(descriptor.keyspace)?.name ?? "default"
        let keys = client.keyspace(keyspace)
        let range = ScanRange(from: descriptor.lower, to: descriptor.upper)
        // The scan may wait for the window beyond the retention. It reports a lost version itself.
        try? await keys.holdHistory(of: range, at: version)
        (scanned, items, isSplit) = try await TabletVerification.scan(
            descriptor, at: version, keys, pace.window)
        try? await keys.releaseHistory(of: range, at: version)
    }

    /// Scans the tablet as a client, and computes the digest by the same method as the replicas
    /// (Rule S5).
    private static func scan(
        _ tablet: TabletDescriptor, at version: Version, _ keyspace: Keyspace,
        _ window: ReadWindow
    ) async throws -> (digest: UInt64?, items: Int, isSplit: Bool) {
        var digest = Digest()
        var items = 0
        var isSplit = false
        let range = ScanRange(from: tablet.lower, to: tablet.upper)
        var pages = keyspace.scan(range, at: version).pages.makeAsyncIterator()
        func bytes(of page: ScanPage?) -> Int {
            page?.items.reduce(0) { $0 + $1.key.count + $1.value.bytes.count } ?? 0
        }
        do {
            var isAtEnd = false
            while !isAtEnd,
                let page = try await window.read(
                    from: tablet, bytes: bytes, { try await pages.next() })
            {
                isAtEnd = page.next == nil
                for item in page.items {
                    digest.combine(item.key)
                    digest.combine(item.value.bytes)
                    digest.combine(item.value.version.rawValue)
                }
                items += page.items.count
                isSplit = isSplit || page.at.tablet != tablet.id
            }
        } catch let error as TenonError where error.kind == .denied {
            return (nil, 0, isSplit)
        }
        return (digest.value, items, isSplit)
    }

    /// Returns what is wrong with a replica; nil if it is whole and equal.
    func fault(of replica: Replica) -> String? {
        replica.problem.isEmpty ? (replica.digest == expected ? nil : "DIFFERS") : replica.problem
    }
}

extension Directory {
    /// Whether clients can read the tablet: its keyspace is neither dropped nor being restored.
    package func serves(_ tablet: TabletDescriptor) -> Bool {
        (keyspace(tablet.keyspace)?.state ?? .serving) == .serving
    }

    /// Whether the tablet is served, and was neither split nor merged since this record.
    fileprivate func servesSameKeys(as tablet: TabletDescriptor) -> Bool {
        serves(tablet) && tablets.first { $0.id == tablet.id }?.generation == tablet.generation
    }
}

extension StatusReport {
    /// Whether a voter with data is on a node that does not answer.
    fileprivate func hasSilentReplica(of tablet: TabletDescriptor, except absent: Set<NodeID>)
        -> Bool
    {
        let members = Set(tablet.voters.withData.map(\.node)).subtracting(absent)
        return nodes.contains { members.contains($0.node.id) && $0.status == nil }
    }
}

extension StatusReport.Node {
    /// Returns the state of the node's replica, with its digest at `version`.
    fileprivate func replica(of id: TabletID, at version: Version) -> TabletVerification.Replica {
        guard let tablet = tablet(id) else {
            return .init(node: node.name, digest: nil, problem: "unreachable: \(problem)")
        }
        let isWhole = tablet.health == "whole"
        guard tablet.contentDigestVersion == version else {
            return .init(
                node: node.name, digest: nil,
                problem: isWhole ? "has not come so far: try a longer --patience" : tablet.health)
        }
        return .init(
            node: node.name, digest: tablet.contentDigest, problem: isWhole ? "" : tablet.health)
    }
}
