package import TenonCore
internal import TenonText

/// Keeps the parts of a stored record that the type of a program lacks, when the program replaces
/// the record. So an older program cannot remove a field that a newer one has added.
///
/// It merges three forms of the record: the *stored* JSON, the *known* JSON that the program's type
/// makes of it, and the *new* JSON. Only the differences between the known and the new form are
/// changes. The parser bounds the depth of all recursions.
package enum UnknownFields {
    /// Returns the value to store; nil if unknown fields would be lost.
    ///
    /// - Parameter known: nil if the program cannot decode the stored record.
    package static func adding(of stored: Bytes, known: Bytes?, to new: Bytes) -> Bytes? {
        guard known != stored else { return new }
        guard let storedJSON = parse(stored), let newJSON = parse(new) else { return nil }
        guard let known = known.flatMap(parse) else {
            return storedJSON.hasFields(missingIn: newJSON) ? nil : new
        }
        guard let merged = merge(storedJSON, known, newJSON)?.bytes else { return nil }
        return merged == newJSON.bytes ? new : Bytes(merged)
    }

    /// Returns the value to store; nil if unknown fields would be lost, or would change its meaning.
    static func adding<Record: Codable>(of stored: Bytes, to new: Bytes, as type: Record.Type)
        throws -> Bytes?
    {
        let known = try (try? stored.decoded(as: type)).map { try Bytes(portableJSON: $0) }
        guard let merged = adding(of: stored, known: known, to: new) else { return nil }
        // A decoder can read a field that its encoder never writes, such as a former name.
        func meaning(of value: Bytes) -> JSON? {
            (try? Bytes(portableJSON: value.decoded(as: type))).flatMap(parse)?.unordered
        }
        return merged == new || meaning(of: merged) == meaning(of: new) ? merged : nil
    }

    private static func parse(_ bytes: Bytes) -> JSON? { try? JSONParser.parse(bytes.array[...]) }

    private static func merge(_ stored: JSON, _ known: JSON, _ new: JSON) -> JSON? {
        switch (stored, known, new) {
        case (.object(let stored), .object(let known), .object(let new)):
            return merge(stored, known, new).map(JSON.object)
        case (.array(let storedItems), .array(let knownItems), .array(let newItems)):
            // Items have no identity, so only an unchanged beginning can keep its unknown fields.
            if newItems.starts(with: knownItems, by: { $0.bytes == $1.bytes }) {
                return .array(storedItems + newItems.dropFirst(knownItems.count))
            }
            return stored.hasFields(missingIn: known) ? nil : new
        default: return new
        }
    }

    private static func merge(_ stored: [JSON.Member], _ known: [JSON.Member], _ new: [JSON.Member])
        -> [JSON.Member]?
    {
        let (storedValues, knownValues) = (values(of: stored), values(of: known))
        var merged: [JSON.Member] = []
        for member in new {
            guard let before = storedValues[member.name], let seen = knownValues[member.name] else {
                merged.append(member)
                continue
            }
            // An unchanged value also keeps the digits and the cases that the type cannot hold.
            let isUnchanged = seen.bytes == member.value.bytes
            guard let value = isUnchanged ? before : merge(before, seen, member.value) else {
                return nil
            }
            merged.append(JSON.Member(member.name, value))
        }
        let names = Set((known + new).map(\.name))
        return merged + stored.filter { !names.contains($0.name) }
    }

    private static func values(of members: [JSON.Member]) -> [String: JSON] {
        Dictionary(members.map { ($0.name, $0.value) }) { first, _ in first }
    }
}

extension TableRules {
    /// Returns the refusal of a change for which ``UnknownFields`` has no value.
    package func lossOfFields(in key: Bytes) -> TenonError {
        error(
            .invalid,
            "this change cannot keep the stored fields that the program's type lacks: use a "
                + "program that knows them, or delete the record first to remove them", in: key)
    }
}

extension JSON {
    /// Whether `other` has fewer values at some path. The order of items does not count.
    fileprivate func hasFields(missingIn other: JSON) -> Bool {
        var paths = PathCounts()
        paths.count(self, weight: 1)
        paths.count(other, weight: -1)
        return paths.hasSurplus
    }

    /// The value with sorted items, because each encoding of a `Set` has another order.
    fileprivate var unordered: JSON {
        switch self {
        case .array(let items):
            .array(items.map(\.unordered).map { ($0.text, $0) }.sorted { $0.0 < $1.0 }.map(\.1))
        case .object(let members): .object(members.map { Member($0.name, $0.value.unordered) })
        default: self
        }
    }
}

/// Counts values by their paths. A path has a number, so that no name is hashed for each value
/// below it.
private struct PathCounts {
    private struct Step: Hashable {
        let parent: Int
        /// Nil for the items of a list.
        let name: String?
    }

    private var numbers: [Step: Int] = [:]
    private var counts = [0]

    var hasSurplus: Bool { counts.contains { $0 > 0 } }

    mutating func count(_ json: JSON, weight: Int, at path: Int = 0) {
        guard json != .null else { return }
        counts[path] += weight
        switch json {
        case .array(let items):
            let inner = number(of: Step(parent: path, name: nil))
            for item in items { count(item, weight: weight, at: inner) }
        case .object(let members):
            for member in members {
                let inner = number(of: Step(parent: path, name: member.name))
                count(member.value, weight: weight, at: inner)
            }
        default: break
        }
    }

    private mutating func number(of step: Step) -> Int {
        if let known = numbers[step] { return known }
        numbers[step] = counts.count
        counts.append(0)
        return counts.count - 1
    }
}
