internal import TenonCore
internal import TenonText

/// Finds the field of JSON that a stored property of a Swift type stands for.
///
/// The names can differ, and a decoder can change a value. So the search puts trial values into a
/// record, and takes a field only if the property follows it exactly.
struct FieldSearch {
    /// The largest number of fields that get trial values.
    private static let candidatesMax = 16
    private static let types: [IndexField.ValueType?] = [nil] + IndexField.ValueType.allCases

    /// A record as the program writes it.
    let record: JSON
    /// The likely names of the field, in case the record lacks it.
    let names: [String]
    /// Returns the property of a record; nil if the program cannot decode the record.
    let property: (JSON) -> TupleKey.Part?

    /// Returns the field; nil if this record does not reveal it.
    func field() -> IndexField? {
        guard let value = property(record) else { return nil }
        let paths = value == .null ? names.map { [$0] } : Self.paths(in: record)
        let candidates = paths.flatMap { path in Self.types.map { IndexField(path: path, as: $0) } }
            .filter { value.isSame(as: [$0].part(in: record)) }
            .prefix(Self.candidatesMax)
        var closed: [IndexField] = []
        for field in candidates {
            // A default would give old records entries that other languages do not expect.
            guard property(Self.setting(field.path[...], to: nil, in: record)) ?? .null == .null
            else { continue }
            let followed = Self.trials(for: field.type).compactMap { trial in
                property(Self.setting(field.path[...], to: trial, in: record))?
                    .isSame(as: field.part(of: trial))
            }
            if followed.isEmpty { closed.append(field) }
            if !followed.isEmpty, !followed.contains(false) { return field }
        }
        // An enum takes no trial value. Its field is the only one that refuses them, and is equal.
        return closed.count == 1 && value != .null ? closed[0] : nil
    }

    private static func trials(for type: IndexField.ValueType?) -> [JSON] {
        switch type {
        case nil: [" Trial-É e\u{301} 7.", "trial", 101, 102, true, false]
        case .double: [.number("-1.0625"), .number("1e300")]
        case .uuid: ["123E4567-E89B-12D3-A456-426614174000"]
        case .date: ["2001-02-03T04:05:06.789Z"]
        }
    }

    /// Returns the paths of all values outside of lists. The parser bounds the depth.
    private static func paths(in json: JSON) -> [[String]] {
        guard case .object(let members) = json else { return [[]] }
        return members.flatMap { member in paths(in: member.value).map { [member.name] + $0 } }
    }

    /// Returns `json` with another value at a path; without the field for nil.
    private static func setting(_ path: ArraySlice<String>, to value: JSON?, in json: JSON) -> JSON
    {
        guard let name = path.first, case .object(let members) = json else { return value ?? .null }
        let inner =
            path.count == 1 ? value : setting(path.dropFirst(), to: value, in: json[name] ?? [:])
        let others = members.filter { $0.name != name }
        return .object(others + (inner.map { [JSON.Member(name, $0)] } ?? []))
    }
}
