import TenonAudit
import TenonCore
import TenonSecurity
import TenonWire
import Testing

/// Attacks on an export of 1,000 records from three nodes.
@Suite struct AuditMutationTests {
    private struct Export {
        let authority: TestAuthority
        let nodes: [Credentials]
        var records: [Bytes] = []
        /// The lines without their line feeds, with the signed last line.
        var lines: [[UInt8]] = []
        /// The verifier before each line, so that an attack need not check the lines before it
        /// again.
        var states: [AuditExport.Verifier] = []

        init() throws {
            authority = try TestAuthority()
            nodes = try [1, 2, 3].map(authority.node)
            for _ in 0..<1_000 { records.append(try next(after: records)) }
            let last = try AuditExport.lastLine(
                first: 1, head: head(of: records), as: authority.client())
            lines = (records.map(AuditExport.line) + [last]).map { $0.dropLast() }
            var verifier = AuditExport.Verifier(chain())
            for line in lines {
                states.append(verifier)
                try verifier.take(line: line[...])
            }
        }

        func chain(expecting heads: AuditHead...) -> ChainVerifier {
            ChainVerifier(trusting: nodes[0].authorities, expecting: heads)
        }

        func head(of records: [Bytes]) -> AuditHead {
            records.last.map { AuditHead(number: UInt64(records.count), digest: $0.sha256) }
                ?? .empty
        }

        func next(
            after records: [Bytes], verb: String = "put", detail: String = "", skipping: UInt64 = 0,
            as signer: Credentials? = nil
        ) throws -> Bytes {
            let (count, place) = records.count.quotientAndRemainder(dividingBy: 3)
            let origin = AuditRecord.Origin(
                node: NodeID(UInt32(place + 1)), boot: BootNumber(1),
                count: UInt64(count) + 1 + skipping)
            let event = AuditEvent(
                verb, by: "payments", at: WallTime(milliseconds: 1), detail: detail)
            return try AuditRecord(
                after: head(of: records), from: origin, at: event.time, events: [event]
            ).signed(as: signer ?? nodes[place])
        }

        /// Returns the first flaw of the export if `rest` replaces all lines from `place` on.
        func flaw(from place: Int, _ rest: some Sequence<[UInt8]>) -> AuditFlaw? {
            var verifier = states[place]
            do {
                for line in rest { try verifier.take(line: line[...]) }
                _ = try verifier.finish()
                return nil
            } catch {
                return error
            }
        }

        func flaw(flipping bit: Int, inLine place: Int) -> AuditFlaw? {
            var line = lines[place]
            line[bit / 8] ^= 1 << (bit % 8)
            return flaw(from: place, [[line], lines[(place + 1)...]].joined())
        }
    }

    private static let shared = Result { try Export() }
    private let export: Export

    init() throws { export = try Self.shared.get() }

    private func flaw(of records: some Sequence<Bytes>, _ first: ChainVerifier) -> String {
        var verifier = first
        do {
            for record in records { try verifier.take(record) }
            try verifier.finish()
            return "none"
        } catch {
            return "\(error)"
        }
    }

    @Test func `the unchanged export is whole`() {
        #expect(export.flaw(from: 0, export.lines) == nil)
    }

    @Test(arguments: [0, 500, 999, 1_000])
    func `every flipped bit of a line is found`(_ place: Int) {
        #expect(
            (0..<8 * export.lines[place].count).filter {
                export.flaw(flipping: $0, inLine: place) == nil
            } == [])
    }

    @Test func `a flipped bit in any record is found, and the record is named`() {
        var generator = SeededGenerator(seed: 1)
        let missed = (1..<1_000).filter { place in
            let bit = Int(generator.below(UInt64(8 * export.lines[place].count)))
            return export.flaw(flipping: bit, inLine: place)?.number != UInt64(place + 1)
        }
        #expect(missed == [])
    }

    @Test func `every deletion, swap, repetition and cut is found`() {
        let lines = export.lines
        #expect(lines.indices.filter { export.flaw(from: $0, lines[($0 + 1)...]) == nil } == [])
        #expect(
            (0..<1_000).filter {
                export.flaw(from: $0, [lines[$0 + 1], lines[$0]] + lines[($0 + 2)...]) == nil
            } == [])
        #expect(
            (0..<1_000).filter { export.flaw(from: $0, [lines[$0]] + lines[$0...]) == nil } == [])
        #expect(lines.indices.filter { export.flaw(from: $0, []) == nil } == [])
        #expect((0..<1_000).filter { export.flaw(from: $0, lines.suffix(1)) == nil } == [])
    }

    @Test func `a node cannot rewrite its record after another node has followed`() throws {
        let start = Array(export.records[..<6])
        let forged = try export.next(after: start, verb: "harmless")
        #expect(
            flaw(of: start + [forged] + export.records[7...], export.chain()).hasPrefix(
                "record 8 does not follow"))
        let stored = export.head(of: Array(export.records[..<7]))
        #expect(
            flaw(of: start + [forged], export.chain(expecting: stored)).hasPrefix(
                "record 7 differs"))
        #expect(flaw(of: start, export.chain(expecting: stored)).hasPrefix("record 7 is missing"))
        #expect(
            flaw(of: start + [try export.next(after: start, skipping: 1)], export.chain()).contains(
                "last record of node 1"))
    }

    @Test func `only the node itself signs its records`() throws {
        for signer in [export.nodes[1], try export.authority.client(), try TestAuthority().node()] {
            #expect(
                flaw(of: [try export.next(after: [], as: signer)], export.chain()).contains("sign"))
        }
    }

    @Test func `a node cannot end an export`() throws {
        let line = try AuditExport.lastLine(
            first: 1, head: export.head(of: export.records), as: export.nodes[0])
        #expect(export.flaw(from: 1_000, [line.dropLast()]) != nil)
    }

    @Test func `a forged trim cannot hide a stored head`() throws {
        var records = Array(export.records[..<8])
        records.append(try export.next(after: records, verb: "harmless"))
        let trim = try export.next(after: records, verb: AuditEvent.trimVerb, detail: "10")
        for number in [5, 9] {
            let stored = export.head(of: Array(export.records[..<number]))
            #expect(
                flaw(of: [trim], export.chain(expecting: stored)).hasPrefix("record \(number) "))
        }
        #expect(flaw(of: [trim], export.chain(expecting: export.head(of: records))) == "none")
    }

    @Test func `a missing beginning needs the event of a trim`() throws {
        var records = Array(export.records[..<9])
        records.append(try export.next(after: records, verb: AuditEvent.trimVerb, detail: "5"))
        #expect(flaw(of: records[4...], export.chain()) == "none")
        #expect(
            flaw(of: records[5...], export.chain())
                == "record 5 is missing, and no trim explains it")
    }
}
