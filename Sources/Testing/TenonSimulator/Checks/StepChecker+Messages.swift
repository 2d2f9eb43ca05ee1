internal import TenonCore
internal import TenonNode
internal import TenonNodeLoop
internal import TenonPeerWire
internal import TenonRaft
internal import TenonReplica
internal import TenonWire

/// Checks of the messages that a node sends: each promise must already be on the node's disk.
extension StepChecker {
    /// The kinds of Raft messages that contain a promise, as `RaftMessage` encodes them.
    private enum Promise {
        /// Votes, accepted appends and answers to heartbeats.
        static let kinds: [UInt8] = [4, 6, 9]
    }

    func checkMessages(_ frame: [UInt8], of host: SimulatedHost, _ node: Node) {
        if frame.count > 4 << 10 { checkPieces(in: frame, of: host) }
        forEachPromise(in: frame, of: host) { message in
            guard let tablet = followed(message.tablet) else { return }
            let replica = shadow(of: host.disk).replicas[tablet]
            // The content of a damaged log is unknown.
            guard replica.isKnown else { return }
            switch message.body {
            case .voteAnswer(let isGranted):
                if isGranted { checkVote(message, replica, host, tablet) }
            case .appendAccepted(let match):
                checkAccepted(match, message, replica, host, node, tablet)
            case .heartbeatAnswer(let answer):
                checkAccepted(answer.durable, message, replica, host, node, tablet)
            default: break
            }
        }
    }

    private func checkPieces(in frame: [UInt8], of host: SimulatedHost) {
        forEachPlace(in: frame) { start, end throws(DecodingError) in
            if FlowMessage.kinds.contains(frame[start]) {
                var reader = ByteReader(frame, in: start..<end)
                // The directory is message 3 of the cluster, and has a short header.
                guard case .flow(.piece(let piece)) = try NodeMessage(from: &reader),
                    piece.offset == 0, piece.bytes.starts(with: [NodeMessage.clusterKind, 3]),
                    piece.totalBytes > DirectoryPiece.bytesMax + 64
                else { return }
                fail(.shortMessages, "\(host.name) sends \(piece.totalBytes) B of the directory")
            }
            guard frame[start] == NodeMessage.clusterKind else { return }
            var reader = ByteReader(frame, in: start..<end)
            guard case .cluster(.directory(let piece)) = try NodeMessage(from: &reader),
                piece.bytes.count > DirectoryPiece.bytesMax
            else { return }
            fail(
                .shortMessages, "\(host.name) sends \(piece.bytes.count) B of the directory at once"
            )
        }
    }

    private func checkVote(
        _ message: RaftMessage, _ replica: DiskShadow.Replica, _ host: SimulatedHost, _ tablet: Int
    ) {
        if let other = truths[tablet].note(vote: message.to, by: message.from, in: message.term) {
            fail(
                .oneVote,
                "\(host.name) votes in tablet \(tablet + 1), term \(message.term), for "
                    + "\(message.to) and before for \(other)")
        }
        checkLoss(replica, host, tablet, "votes for \(message.to)")
        let state = replica.hardState
        let isDurable =
            state.term > message.term || (state.term == message.term && state.vote == message.to)
        if !isDurable {
            fail(
                .durableVote,
                "\(host.name) votes for \(message.to) in tablet \(tablet + 1), term "
                    + "\(message.term), and its disk says \(state)")
        }
    }

    func checkLoss(
        _ replica: DiskShadow.Replica, _ host: SimulatedHost, _ tablet: Int,
        _ what: @autoclosure () -> String
    ) {
        guard replica.lacksPromised else { return }
        fail(
            .noVoteWhileLost,
            "\(host.name) \(what()) in tablet \(tablet + 1), its log ends at \(replica.last) and "
                + "went to \(replica.promised)")
    }

    private func checkAccepted(
        _ match: LogIndex, _ message: RaftMessage, _ replica: DiskShadow.Replica,
        _ host: SimulatedHost, _ node: Node, _ tablet: Int
    ) {
        guard match > replica.base.index else { return }
        // The store replaces the log up to the last flush, also after a snapshot.
        let probe = lastProbes[rank(of: host)][tablet]
        if let probe, match <= probe.flushed { return }
        if replica.last < match {
            return fail(
                .durableAccept,
                "\(host.name) accepts tablet \(tablet + 1) through \(match), its disk has it "
                    + "through \(replica.last)")
        }
        guard let probe, probe.term == message.term, let place = index(of: tablet, node),
            let term = node.probeTerm(place, at: match)
        else { return }
        if replica.term(at: match) != term {
            fail(
                .durableAccept,
                "\(host.name) accepts entry \(match) of tablet \(tablet + 1) in term \(term), its "
                    + "disk has one of another term")
        }
    }

    private func index(of tablet: Int, _ node: Node) -> Int? {
        if tablet < node.probeCount, Int(node.probe(tablet).tablet.rawValue) - 1 == tablet {
            return tablet
        }
        return (0..<node.probeCount).first { Int(node.probe($0).tablet.rawValue) - 1 == tablet }
    }

    /// Checks that a node with a wiped, copied or outdated folder makes no promise (Rules I1, I2).
    func checkStranger(_ node: Node, _ host: SimulatedHost, _ effects: Effects) {
        checkCluster(node, host)
        for output in effects.peerOutput where output.stream == .consensus {
            forEachPromise(in: output.bytes, of: host) { message in
                switch message.body {
                case .voteAnswer(granted: true), .appendAccepted:
                    fail(
                        .strangerSilent,
                        "\(host.name) sends \(message.body) from a folder that is not its newest")
                default: break
                }
            }
        }
    }

    /// Writes a frame's Raft messages, cluster messages and holds to the trace, one in each line.
    func tellMessages(_ frame: [UInt8], to node: NodeID) {
        guard let tell else { return }
        forEachMessage(in: frame, of: nil, where: { _ in true }) { message in
            let body = "\(message.body)".replacing(#/Tenon(Core|Raft)\.|RaftMessage\./#, with: "")
            tell("    to n\(node), tablet \(message.tablet), \(message.term): \(body.prefix(200))")
        }
        forEachPlace(in: frame) { start, end throws(DecodingError) in
            var reader = ByteReader(frame, in: start..<end)
            let message = try NodeMessage(from: &reader)
            switch message {
            case .cluster(.haveDirectory), .cluster(.directoryVersion), .cluster(.wantDirectory),
                .cluster(.directory), .cluster(.removedNode), .cluster(.wantDirectoryChanges),
                .cluster(.directoryDelta):
                break
            case .cluster(let body): tell("    to n\(node), cluster: \("\(body)".prefix(900))")
            case .historyHold, .historyRemembered: tell("    to n\(node): \(message)")
            default: break
            }
        }
    }

    /// Calls `body` with each Raft message of the host that contains a promise. Messages that the
    /// host relays for other nodes are excluded.
    private func forEachPromise(
        in frame: [UInt8], of host: SimulatedHost, _ body: (RaftMessage) -> Void
    ) {
        forEachMessage(in: frame, of: host.nodeID, where: { Promise.kinds.contains($0) }, body)
    }

    /// Calls `body` with the Raft messages of the wanted kinds, and skips all others without
    /// decoding them.
    ///
    /// - Parameter origin: the node whose relayed messages count; nil for all nodes.
    private func forEachMessage(
        in frame: [UInt8], of origin: NodeID?, where isWanted: (UInt8) -> Bool,
        _ body: (RaftMessage) -> Void
    ) {
        forEachPlace(in: frame) { start, end throws(DecodingError) in
            // Layout: kind of the node message, format version, kind of the Raft message.
            let isRaft = frame[start] == 1
            let kind = isRaft ? frame[start + 2] : 0
            if isRaft, isWanted(kind) {
                var message = ByteReader(frame, in: start + 1..<end)
                body(try RaftMessage(from: &message))
            } else if frame[start] == NodeMessage.relayedKind {
                var message = ByteReader(frame, in: start..<end)
                try forEachRelayed(NodeMessage(from: &message), of: origin, isWanted, body)
            }
        }
    }

    /// Calls `body` with the start and the end of each message in a frame.
    private func forEachPlace(
        in frame: [UInt8], _ body: (_ start: Int, _ end: Int) throws(DecodingError) -> Void
    ) {
        do throws(DecodingError) {
            // The frame's header and the log position (8 bytes) come before the messages.
            var reader = ByteReader(frame, in: Frame.headerBytes + 8..<frame.count)
            while !reader.isAtEnd {
                let length = Int(try reader.uint32())
                let start = reader.position
                try body(start, start + length)
                reader = ByteReader(frame, in: start + length..<frame.count)
            }
        } catch {
            fail(.trap, "a frame to a peer cannot be read: \(error)")
        }
    }

    private func forEachRelayed(
        _ message: NodeMessage, of origin: NodeID?, _ isWanted: (UInt8) -> Bool,
        _ body: (RaftMessage) -> Void
    ) {
        guard case .relayed(let relayed) = message,
            origin == nil || relayed.origin.identity.node == origin
        else { return }
        for message in relayed.messages where isWanted(message.encoded()[1]) { body(message) }
    }
}
