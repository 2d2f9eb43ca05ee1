/// A value in a JSON file that a person has written. Each error names the place of the value.
///
///     let (file, unknown) = try JSONFile.parse(written: bytes).object(of: ["name", "size"])
///     let (name, size) = (try file.required("name").text(), try file["size"]?.integer() ?? 0)
package struct JSONField: Sendable {
    /// The known members of an object.
    package struct Object: Sendable {
        fileprivate let path: [String]
        fileprivate var members: [String: JSON] = [:]

        /// Returns a member; nil if it is missing or null.
        package subscript(name: String) -> JSONField? {
            members[name].flatMap { $0 == .null ? nil : JSONField($0, path: path + [quoted(name)]) }
        }

        /// Returns a member, and throws an error if it is missing or null.
        package func required(_ name: String) throws(JSONError) -> JSONField {
            guard let field = self[name] else {
                throw JSONError("\(quoted(name)) is missing\(within(path))")
            }
            return field
        }
    }

    /// A member that the reader does not know.
    package struct Unknown: Sendable, CustomStringConvertible {
        /// Whether the name is close to a known name that the object lacks.
        package let isMisspelt: Bool
        package let description: String
    }

    private let json: JSON
    /// The names and positions that lead to the value.
    private let path: [String]

    init(_ json: JSON, path: [String] = []) {
        self.json = json
        self.path = path
    }

    /// Returns a string.
    package func text() throws(JSONError) -> String {
        guard case .string(let text) = json else { throw mismatch("a text in quotes") }
        return text
    }

    /// Returns `true` or `false`. Templates also write them as 1 and 0.
    package func flag() throws(JSONError) -> Bool {
        if case .bool(let flag) = json { return flag }
        guard let number = try? integer(UInt8.self), number <= 1 else {
            throw mismatch("true or false")
        }
        return number == 1
    }

    /// Returns a whole number, which may be written as `15.0` or `1e3`.
    package func integer<Number: FixedWidthInteger>(_: Number.Type = Number.self) throws(JSONError)
        -> Number
    {
        guard case .number(let digits) = json else { throw mismatch("a whole number") }
        if let number = Number(digits) ?? Double(digits).flatMap(Number.init(exactly:)) {
            return number
        }
        let isWhole = Double(digits).map { $0 == $0.rounded() } ?? false
        throw mismatch(isWhole ? "from \(Number.min) to \(Number.max)" : "a whole number")
    }

    /// Returns a text, or the digits of a whole number.
    package func textOrNumber() throws(JSONError) -> String {
        guard let number = try? integer(Int.self) else { return try text() }
        return String(number)
    }

    /// Returns the items of an array.
    package func items() throws(JSONError) -> [JSONField] {
        guard case .array(let items) = json else { throw mismatch("a list in [ ]") }
        return items.enumerated().map { JSONField($1, path: path + ["place \($0 + 1)"]) }
    }

    /// Returns the members with these names, and the others. Members that serve as comments, such
    /// as `"//"`, `"_comment"` and `"$schema"`, are omitted.
    package func object(of names: [String]) throws(JSONError) -> (known: Object, others: [Unknown])
    {
        guard case .object(let members) = json else { throw mismatch("an object in { }") }
        var known = Object(path: path)
        for member in members where names.contains(member.name) {
            let earlier = known.members.updateValue(member.value, forKey: member.name)
            guard earlier ?? member.value == member.value else {
                throw JSONError("\(quoted(member.name)) stands twice\(within(path)): remove one")
            }
        }
        let others = members.map(\.name).filter { !names.contains($0) && !Self.isComment($0) }
        let unknown = others.map { name in
            let nearest = Spelling.nearest(to: name, among: names)
            let choices = names.count <= 8 ? names.map(quoted).joined(separator: ", ") : nil
            let advice =
                nearest.map { "; the nearest field is \(quoted($0))" }
                ?? choices.map { "; the fields are \($0)" } ?? ""
            return Unknown(
                isMisspelt: nearest.map { known.members[$0] == nil } ?? false,
                description: "\(quoted(name)) is unknown\(within(path))\(advice)")
        }
        return (known, unknown)
    }

    private static func isComment(_ name: String) -> Bool {
        ["//", "#", "_", "$"].contains(where: name.hasPrefix)
            || ["comment", "comments"].contains(name.lowercased())
    }

    private func mismatch(_ expected: String) -> JSONError {
        // A text can be a secret, so only its type is shown.
        let found =
            switch json {
            case .string: "a text in quotes"
            case .array: "a list"
            case .object: "an object"
            case .null, .bool, .number: String(json.text.prefix(40))
            }
        return JSONError(
            "\(path.last ?? "the file")\(within(path.dropLast())) must be \(expected), not \(found)"
        )
    }
}

private func quoted(_ name: String) -> String {
    String(String.UnicodeScalarView(name.unicodeScalars.prefix(60))).debugDescription
}

private func within(_ path: [String]) -> String {
    path.isEmpty ? "" : " in " + path.joined(separator: ", ")
}
