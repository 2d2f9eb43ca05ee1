import ArgumentParser
import Foundation
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonTestTraits
import TenonText
import TenonWire
import Testing

@testable import TenonDataCommands
@testable import TenonOperations
@testable import TenonTerminal
@testable import tenon

@Suite("Parts of the command", .waits)
struct CommandPartTests {
    @Test("Exit codes tell a negative answer, not applied and unknown apart")
    func exitCodes() {
        let kinds: [TenonError.Kind] = [
            .unavailable, .overloaded, .invalid, .tooLarge, .diskFull, .sessionExpired,
            .historyGone, .denied, .cancelled,
        ]
        for kind in kinds {
            #expect(TenonError(kind, .notApplied, "").exitCode.rawValue == 2)
            #expect(TenonError(kind, .unknown, "").exitCode.rawValue == 3)
        }
        #expect(TenonError(.conditionFailed, .notApplied, "").exitCode.rawValue == 1)
        #expect(Exit.usage.rawValue == 64)
    }

    @Test("An error that a person can do something about says what")
    func advice() {
        for kind in [TenonError.Kind.unavailable, .overloaded, .diskFull, .historyGone] {
            #expect(TenonError(kind, .notApplied, "").advice(isOrder: false) != nil)
        }
        let lost = TenonError(.unavailable, .unknown, "")
        #expect(lost.advice(isOrder: false)?.contains("read the key") == true)
        #expect(lost.advice(isOrder: true)?.contains("tenon node list") == true)
        let gone = TenonError(.historyGone, .notApplied, "")
        #expect(gone.advice(isOrder: false)?.contains("--retention") == true)
        #expect(gone.because(.historyReplaced).advice(isOrder: false) == nil)
    }

    @Test func `a message that cannot be written does not end the command`() throws {
        let full = try #require(FileHandle(forWritingAtPath: "/dev/full"))
        Console.write("no space", to: full.fileDescriptor)
        try full.close()
    }

    @Test func `printed text that does not fit on the disk is an error`() throws {
        let full = try unsafe #require(fopen("/dev/full", "w"))
        defer { _ = unsafe fclose(full) }
        _ = unsafe fputs("value", full)
        guard case .failed? = unsafe PrintedText.flush(full) else {
            Issue.record("a full disk is no failure")
            return
        }
    }

    @Test func `a drill checks the path of its report before it starts`() throws {
        let folder = NSTemporaryDirectory()
        for path in [folder + "tenon-missing/report.json", folder] {
            let run = try DrillRun.parse(["leader-kill", "--report", path])
            #expect(throws: ClusterError.self) { try run.checkReportPath() }
        }
        let path = folder + "tenon-report-\(UUID().uuidString)"
        try DrillRun.parse(["leader-kill", "--report", path]).checkReportPath()
        #expect(!FileManager.default.fileExists(atPath: path))
    }

    @Test func `a drill without a history refuses the option`() throws {
        for drill in ["burst", "everything"] {
            _ = try DrillRun.parse([drill])
            #expect(throws: (any Error).self) { try DrillRun.parse([drill, "--history", "file"]) }
        }
        for drill in ["hot-range", "repair", "restore"] {
            #expect(try DrillRun.parse([drill, "--history", "file"]).history == "file")
        }
    }

    @Test func `a difference counts only if the tablet has not changed meanwhile`() {
        let before = TabletDescriptor(
            id: TabletID(2), keyspace: .default, generation: .first, lower: "", upper: nil)
        func isOutdated(_ tablets: [TabletDescriptor], isSplit: Bool = false) -> Bool {
            let verification = TabletVerification(
                tablet: before.id, version: Version(7), scanned: 1, items: 1, isSplit: isSplit,
                replicas: [])
            let directory = Directory(nodes: [], keyspaces: [], tablets: tablets)
            return verification.isOutdated(in: directory, since: before)
        }
        var split = before
        split.generation = before.generation.next
        var moved = before
        moved.configuration = before.configuration.next
        #expect(!isOutdated([before]))
        #expect(isOutdated([before], isSplit: true))
        #expect(isOutdated([split]) && isOutdated([moved]) && isOutdated([]))
    }

    @Test func `the JSON of a tablet has its exact keys`() throws {
        func json(_ lower: Bytes, _ upper: Bytes?) throws -> JSON {
            let tablet = TabletDescriptor(
                id: TabletID(2), keyspace: .default, generation: .first, lower: lower,
                upper: upper)
            let row = TabletRow(tablet, in: Directory(nodes: [], keyspaces: [], tablets: []))
            return try JSONParser.parse(Array(JSONText.encode(row, pretty: false).utf8)[...])
        }
        let first = try json("", Bytes([0xFF]))
        #expect(first["from"] == "" && first["to64"] == "/w==" && first["to"] == nil)
        let last = try json(Bytes([0xFF]), nil)
        #expect(last["from64"] == "/w==" && last["to"] == .null)
    }

    @Test func `a verification ends with the faults of each node`() {
        let tablets = [(2, 1), (3, 5), (4, 1)].map { (id: UInt64, digest: UInt64) in
            TabletVerification(
                tablet: TabletID(id), version: Version(7), scanned: 1, items: 1, isSplit: false,
                replicas: [
                    .init(node: "n1", digest: 1, problem: ""),
                    .init(node: "n2", digest: nil, problem: "unreachable: attempt \(id)"),
                    .init(node: "n3", digest: digest, problem: ""),
                ])
        }
        #expect(
            tablets.faults == [
                "n2: unreachable (tablet 2 and 2 more)", "n3: DIFFERS (tablet 3)",
            ])
    }

    @Test func `without a scan, the replica that differs from the others is named`() {
        let replicas = zip(["n1", "n2", "n3"], [UInt64(5), 1, 1]).map {
            TabletVerification.Replica(node: $0, digest: $1, problem: "")
        }
        let tablet = TabletVerification(
            tablet: TabletID(2), version: Version(7), scanned: nil, items: 0, isSplit: false,
            replicas: replicas)
        #expect([tablet].faults == ["n1: DIFFERS (tablet 2)"])
    }

    @Test func `a node is absent while the cluster has lost it, after a grace`() {
        let nodes = [1, 2].map { (number: UInt32) in
            Directory.Node(id: NodeID(number), name: "n\(number)", address: "", locality: "")
        }
        var (absent, now) = (AbsentNodes(), ContinuousClock.now)
        /// The second node never answers the client.
        func names(after pause: Duration, isHeard: Bool = false, firstAnswers: Bool = true)
            -> [String]
        {
            var status = NodeStatus(
                node: NodeID(1), name: "n1", cluster: ClusterID(high: 1, low: 1),
                boot: BootNumber(1), epoch: Epoch(1), state: "serving")
            status.peers = [
                .init(node: NodeID(2), isConnected: true, roundTripMicroseconds: 1, problem: "")
            ]
            status.peers[0].isAnswering = isHeard
            now += pause
            let answers = zip(nodes, [firstAnswers ? status : nil, nil]).map {
                StatusReport.Node(node: $0, status: $1, problem: "")
            }
            absent.update(from: StatusReport(answers), at: now)
            return absent.all.map(\.node.name)
        }
        #expect(names(after: .zero) == [])
        #expect(names(after: AbsentNodes.grace) == ["n2"])
        #expect(names(after: .zero, firstAnswers: false) == [])
        #expect(names(after: .zero) == ["n2"])
        #expect(names(after: .zero, isHeard: true) == [])
        #expect(names(after: AbsentNodes.grace) == [])
    }

    @Test("A removal says what it waits for, to the end")
    func removal() {
        let nodes = (1...3).map { number in
            Directory.Node(
                id: NodeID(UInt32(number)), name: "n\(number)", address: "", locality: "")
        }
        let tablet = TabletDescriptor(
            id: TabletID(2), keyspace: .default, generation: .first, lower: "", upper: nil,
            voters: [Member(replica: ReplicaID(1), node: NodeID(1))],
            learners: [Member(replica: ReplicaID(2), node: NodeID(2))])
        let directory = Directory(nodes: nodes, keyspaces: [], tablets: [tablet])
        for node in ["n1", "n2"] {
            #expect(NodeCommand.rest(of: node, in: directory)?.hasPrefix("1 ") == true)
        }
        let last = NodeCommand.rest(of: "n3", in: directory)
        #expect(last?.contains("must confirm this") == true)
        #expect(NodeCommand.rest(of: "n4", in: directory) == nil)
    }

    @Test("Keys of a benchmark are a permutation: none comes twice, each is 16 digits")
    func benchKeys() {
        let keys = BenchKeys(count: 50_000, valueSize: 100)
        var seen: Set<Bytes> = []
        for place in 0..<keys.count {
            let key = keys.key(place)
            #expect(seen.insert(key).inserted)
            #expect(key.count == 16 && UInt64(key.text ?? "", radix: 16) != nil)
        }
        let halves = Set(seen.compactMap { $0.array.first })
        // Spread over the keyspace, not one behind the other.
        #expect(halves.count == 16)
        let atHome = BenchKeys(count: 50_000, valueSize: 100, prefix: "sh/")
        #expect(atHome.key(7).array == Array("sh/".utf8) + keys.key(7).array)
    }

    @Test(
        "Values of a benchmark are known again, others are not", arguments: [1, 8, 16, 17, 1_000])
    func benchValues(size: Int) {
        let keys = BenchKeys(count: 10, valueSize: size)
        for sequence in [UInt64(0), 1, .max] {
            let value = keys.value(3, sequence: sequence)
            #expect(value.count == size)
            #expect(keys.isOurs(value, at: 3))
            #expect(!keys.isOurs(value.array.count > 1 ? Bytes(value.array.dropLast()) : "", at: 3))
        }
        // One of 16 bytes is a sequence number and nothing else: any other is a value, too.
        guard size != 16 else { return }
        var changed = keys.value(3, sequence: 1).array
        changed[size - 1] ^= 1
        #expect(!keys.isOurs(Bytes(changed), at: 3))
        if size >= 8 { #expect(!keys.isOurs(keys.value(4, sequence: 1), at: 3)) }
    }

    @Test("Lengths of time are read with their unit, others refused")
    func times() {
        let known: [(String, Duration)] = [
            ("500ms", .milliseconds(500)), ("5s", .seconds(5)),
            ("1.5s", .milliseconds(1_500)), ("2m", .seconds(120)), ("1h", .seconds(3_600)),
        ]
        for (text, duration) in known { #expect(TimeOption(argument: text)?.duration == duration) }
        for text in ["", "0", "5", "0s", "-1s", "s", "1w", "soon", "nans", "infs", "1e99h"] {
            #expect(TimeOption(argument: text) == nil, "\(text)")
        }
        // A hundred years are above the bound, and must not become milliseconds.
        #expect(TimeOption(argument: "52560000m") == nil)
        #expect(TimeOption(argument: "1h30m")?.duration == .seconds(5_400))
        #expect(TimeOption(argument: "30m1h") == nil && TimeOption(argument: "1h30") == nil)
        #expect((try? TimeOption.lifetime("100y")) == Limits.lifetimeMax)
        #expect((try? TimeOption.lifetime("100y1s")) == nil)
    }

    @Test("Lines come whole and numbered, however long, with and without a last line feed")
    func inputLines() async throws {
        let path = NSTemporaryDirectory() + "tenon-lines-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let long = [UInt8](repeating: 0x61, count: 700_000)
        let texts: [[UInt8]] = [[], [0x62], long, [0xFF, 0x00, 0x0D], long + [0x63]]
        try Data(texts.joined(separator: [10])).write(to: URL(fileURLWithPath: path))
        var lines = try InputLines(path: path)
        var found: [[UInt8]] = []
        while let line = try await lines.next() {
            found.append(Array(line))
            #expect(lines.lineNumber == found.count)
        }
        #expect(found == texts)
        #expect(throws: InputError.self) { try InputLines(path: path + "-missing") }
    }

    @Test func `a folder as input is an error with its reason`() async throws {
        var lines = try InputLines(path: NSTemporaryDirectory())
        do throws(InputError) {
            _ = try await lines.next()
            Issue.record("a folder was read")
        } catch {
            #expect(error.description == "cannot read: Is a directory")
        }
    }

    @Test("Clocks are set ahead and behind")
    func shifts() {
        #expect(InjectClock.milliseconds("10s") == 10_000)
        #expect(InjectClock.milliseconds("-1h") == -3_600_000)
        #expect(InjectClock.milliseconds("0") == 0)
        #expect(InjectClock.milliseconds("soon") == nil)
    }
}
