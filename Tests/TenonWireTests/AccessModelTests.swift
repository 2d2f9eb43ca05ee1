import TenonCore
import TenonTestTraits
import TenonWire
import Testing

/// Random rules, compared with a reference that tries every rule for every key.
@Suite(.needs(.optimisedEngine)) struct AccessModelTests {
    /// All keys of up to three bytes. The bytes 0x00 and 0xFF are the edges of prefix ranges.
    private static let keys: [Bytes] = {
        var (all, level) = ([Bytes()], [Bytes()])
        for _ in 0..<3 {
            level = level.flatMap { key in [0x00, 0x61, 0x62, 0xFF].map { Bytes(key.array + [$0]) }
            }
            all += level
        }
        return all.sorted()
    }()
    private static let prefixes = keys.filter { $0.count < 3 }
    private static let now = WallTime(milliseconds: 100)
    private static let ends = [99, 100, 101].map(WallTime.init) + [.never, .never]

    private struct Draws {
        var generator: SeededGenerator

        mutating func pick<Value>(_ values: [Value]) -> Value {
            values[Int(generator.below(UInt64(values.count)))]
        }

        mutating func rules() -> AccessRules {
            var rules = AccessRules.founding
            for name in ["r1", "r2", "r3"] {
                rules.roles.append(
                    AccessRole(name: name, rules: (0..<pick([1, 3, 8])).map { _ in rule() }))
                rules.grants.append(
                    Grant(principal: pick(["p", "p", "other"]), role: name, until: pick(ends)))
            }
            return rules
        }

        private mutating func rule() -> AccessRule {
            var rule = AccessRule(
                keyspaceName: "k", prefix: pick(prefixes),
                verbs: Verb.allCases.filter { _ in pick([true, false]) })
            rule.keyspace = pick([nil, KeyspaceID(1), KeyspaceID(2)])
            rule.until = pick(ends)
            return rule
        }
    }

    private func reference(_ rules: AccessRules, _ verb: Verb, _ key: Bytes, _ keyspace: KeyspaceID)
        -> Bool
    {
        guard keyspace != .directory, keyspace != .audit else { return false }
        let granted = rules.grants.filter { $0.principal == "p" && Self.now < $0.until }.map(\.role)
        return rules.roles.filter { granted.contains($0.name) }.flatMap(\.rules).contains { rule in
            let hasVerb = rule.verbs.contains(verb) || verb == .scan && rule.verbs.contains(.export)
            return hasVerb && Self.now < rule.until && [nil, keyspace].contains(rule.keyspace)
                && key.array.starts(with: rule.prefix.array)
        }
    }

    @Test func `rights agree with the reference for each key and each prefix`() {
        var allowed = 0
        for seed: UInt64 in 1...100 {
            var draws = Draws(generator: SeededGenerator(seed: seed))
            let rules = draws.rules()
            let rights = Rights(of: "p", in: rules, at: Self.now)
            for keyspace in [.directory, .audit, KeyspaceID(1), KeyspaceID(3)] {
                for verb in Verb.allCases {
                    let expected = Self.keys.filter { reference(rules, verb, $0, keyspace) }
                    allowed += expected.count
                    #expect(
                        Self.keys.filter { rights.allows(verb, $0, in: keyspace) } == expected,
                        "seed \(seed)")
                    #expect(
                        Self.keys.filter {
                            rights.allows(verb, from: $0, to: $0.prefixSuccessor, in: keyspace)
                        } == expected, "seed \(seed)")
                }
            }
        }
        #expect(allowed > 1_000)
    }

    @Test func `an allowed range contains no forbidden key`() {
        for seed: UInt64 in 1...200 {
            var draws = Draws(generator: SeededGenerator(seed: seed))
            let rules = draws.rules()
            let rights = Rights(of: "p", in: rules, at: Self.now)
            for _ in 0..<100 {
                let (lower, upper) = (draws.pick(Self.keys), draws.pick(Self.prefixes + [nil]))
                guard rights.allows(.scan, from: lower, to: upper, in: .default) else { continue }
                let inside = Self.keys.filter { key in
                    key >= lower && upper.map { key < $0 } ?? true
                }
                #expect(inside.allSatisfy { reference(rules, .scan, $0, .default) }, "seed \(seed)")
            }
        }
    }

    @Test func `a clipped directory routes all allowed keys, and shows no other key`() {
        for seed: UInt64 in 1...200 {
            var draws = Draws(generator: SeededGenerator(seed: seed))
            let rights = Rights(of: "p", in: draws.rules(), at: Self.now)
            let borders = Set([Bytes()] + (0..<12).map { _ in draws.pick(Self.keys) }).sorted()
            let tablets = borders.indices.map {
                TabletDescriptor(
                    id: TabletID(UInt64($0 + 2)), keyspace: .default, generation: .first,
                    lower: borders[$0], upper: borders.dropFirst($0 + 1).first)
            }
            let whole = Directory(
                nodes: [], keyspaces: [.init(id: .default, name: "default")], tablets: tablets)
            let clipped = whole.clipped(to: rights)
            let own = Self.keys.filter { key in
                rights.rules.contains { $1.concerns(.default) && key.starts(with: $1.prefix) }
            }
            #expect(
                own.map { clipped.tablet(of: .default, holding: $0)?.id }
                    == own.map { whole.tablet(of: .default, holding: $0)?.id }, "seed \(seed)")
            let shown = clipped.tablets.flatMap { [$0.lower, $0.upper ?? Bytes()] }
            #expect(shown.allSatisfy { $0.isEmpty || own.contains($0) }, "seed \(seed)")
            #expect(clipped.keyspaces.isEmpty == own.isEmpty)
        }
    }

    @Test func `rules survive their encoding, and damaged bytes never trap`() throws {
        var draws = Draws(generator: SeededGenerator(seed: 7))
        var rules = draws.rules()
        rules.tokens = [ServiceToken(digest: "digest", principal: "p", until: Self.now)]
        rules.revocations = [Revocation(.node(NodeID(4)), issuedThrough: Self.now)]
        rules.invitations = [Invitation(node: NodeID(5), name: "n5", until: Self.now)]
        rules.audited = [AuditSetting(keyspace: .default, mode: .strict)]
        let bytes = rules.encoded()
        #expect(try AccessRules(decoding: bytes) == rules)
        #expect((0..<bytes.count).allSatisfy { (try? AccessRules(decoding: bytes[0..<$0])) == nil })
        let unnoticed = (0..<8 * bytes.count).filter { bit in
            var damaged = bytes.array
            damaged[bit / 8] ^= 1 << (bit % 8)
            return (try? AccessRules(decoding: Bytes(damaged))) == rules
        }
        #expect(unnoticed.isEmpty)
    }

    @Test func `the founding rules keep their bytes`() {
        #expect(CRC32C(AccessRules.founding.encoded()).rawValue == 2_536_236_688)
    }
}
