import TenonClient
import TenonCore
import TenonText

/// An object of the topology file. An unknown field is an error, and each error names its place.
struct Section {
    /// The kinds of texts. None has a character that a unit, a shell or a template interprets.
    enum Form {
        case name, place, address, endpoint, path, location, word, image

        fileprivate var rule: String {
            switch self {
            case .name: "up to 40 letters, digits and -, beginning with a letter or a digit"
            case .place: "letters and digits, with -, _ and . only between them"
            case .address: "a host name or an IP address, without a port or leading zeros"
            case .endpoint: "HOST:PORT"
            case .path: "an absolute path of letters, digits, -, _ and ."
            case .location: "an absolute path or s3://BUCKET/PATH, of letters, digits, -, _ and ."
            case .image: "the name of an image, such as registry.example/tenon:VERSION"
            case .word: "letters, digits, -, _, ., : and /"
            }
        }

        fileprivate func accepts(_ text: String) -> Bool {
            func isPlain(besides others: String) -> Bool {
                (1...255).contains(text.utf8.count) && text.first != "-"
                    && text.allSatisfy {
                        $0.isASCII && ($0.isLetter || $0.isNumber || others.contains($0))
                    }
            }
            switch self {
            case .name: return isPlain(besides: "-") && text.count <= 40
            case .place:
                return isPlain(besides: "-_.")
                    && ![text.first, text.last].contains { "-_.".contains($0 ?? ".") }
            case .address:
                guard isPlain(besides: "-.:"), !text.allSatisfy("0.:".contains) else {
                    return false
                }
                if text.contains(":") { return text.count { $0 == ":" } > 1 }
                let numbers = text.split(separator: ".", omittingEmptySubsequences: false)
                return text.contains(where: \.isLetter)
                    || numbers.count == 4
                        && numbers.allSatisfy { UInt8($0).map(String.init) == String($0) }
            case .endpoint: return isPlain(besides: "-.:[]") && (try? Endpoint(text)) != nil
            case .path:
                let parts = text.split(separator: "/", omittingEmptySubsequences: false)
                return isPlain(besides: "-_./") && parts.count > 1 && parts[0].isEmpty
                    && parts.dropFirst().allSatisfy { !["", ".", ".."].contains($0) }
            case .location:
                return Form.path.accepts(text.hasPrefix("s3://") ? String(text.dropFirst(4)) : text)
            case .image: return isPlain(besides: "-_.:/@")
            case .word: return isPlain(besides: "-_.:/")
            }
        }
    }

    let fields: JSONField.Object
    /// The object's name in errors, such as `host h3`.
    var title: String

    init(_ json: JSONField, _ title: String, of names: [String]) throws(JSONError) {
        let (known, others) = try json.object(of: names)
        if let unknown = others.first { throw JSONError("\(unknown)") }
        (fields, self.title) = (known, title)
    }

    /// Returns an error about a field of this object.
    func problem(_ name: String, _ text: String) -> JSONError {
        JSONError("\"\(name)\" of \(title) \(text)")
    }

    /// Whether the field is `false`.
    func isOff(_ name: String) -> Bool { (try? fields[name]?.flag()) == false }

    func text(_ name: String, _ form: Form) throws(JSONError) -> String? {
        try fields[name].map { field throws(JSONError) in try checked(field, name, form) }
    }

    func required(_ name: String, _ form: Form) throws(JSONError) -> String {
        try checked(fields.required(name), name, form)
    }

    /// Returns a list of texts. A single text needs no brackets.
    func texts(_ name: String, _ form: Form) throws(JSONError) -> [String] {
        try items(name).map { item throws(JSONError) in try checked(item, name, form) }
    }

    /// Returns the items of a list, or the only value.
    func items(_ name: String) -> [JSONField] {
        fields[name].map { (try? $0.items()) ?? [$0] } ?? []
    }

    func number(_ name: String, in range: ClosedRange<Int>) throws(JSONError) -> Int? {
        guard let number: Int = try fields[name]?.integer() else { return nil }
        guard range.contains(number) else {
            throw problem(name, "is \(number): give \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    /// Returns a time with its unit.
    func time(_ name: String, like example: String, from least: String = "1ms", to most: String)
        throws(JSONError) -> (text: String, span: TimeSpan)?
    {
        guard let text = try text(name, .word) else { return nil }
        guard let span = TimeSpan(text: text), span >= TimeSpan(text: least) ?? span,
            span <= TimeSpan(text: most) ?? span
        else {
            throw problem(name, "must be a time such as \(example), from \(least) up to \(most)")
        }
        return (text, span)
    }

    private func checked(_ field: JSONField, _ name: String, _ form: Form) throws(JSONError)
        -> String
    {
        let text = try field.text()
        guard form.accepts(text) else { throw problem(name, "must be \(form.rule)") }
        return text
    }
}
