import TenonCore
import TenonText

/// The path and the query of a request.
///
/// Source: RFC 3986, sections 2.1 and 3; RFC 9112, section 3.2.
struct RequestTarget: Sendable {
    /// The host and the port, if the target is a whole URL. They replace the header `Host`.
    let authority: Substring?
    /// The path with its escapes. The server never shortens `//` or `/../`, because keys may
    /// contain both.
    let path: Substring
    private let query: Substring

    init(_ uri: String) {
        let text = uri[...].utf8
        let end = uri.utf8.firstIndex(of: UInt8(ascii: "?")) ?? text.endIndex
        (authority, path) = Self.splitAuthority(from: text[..<end])
        query = end < text.endIndex ? Substring(text[end...].dropFirst()) : ""
    }

    /// Whether the target has any parameter.
    var hasQuery: Bool { !query.isEmpty }

    private static func splitAuthority(from text: Substring.UTF8View) -> (Substring?, Substring) {
        if text.first == UInt8(ascii: "/") { return (nil, Substring(text)) }
        let start = String(decoding: text.prefix(8), as: UTF8.self).lowercased()
        guard let scheme = ["http://", "https://"].first(where: start.hasPrefix) else {
            return (nil, Substring(text))
        }
        let rest = text.dropFirst(scheme.count)
        guard let slash = rest.firstIndex(of: UInt8(ascii: "/")) else {
            return (Substring(rest), "/")
        }
        return (Substring(rest[..<slash]), Substring(rest[slash...]))
    }

    /// Returns the parameters of the query.
    ///
    /// - Throws: an answer for an unknown or repeated parameter. An ignored parameter could change
    ///   the meaning of a request.
    func parameters(allowing names: [String]) throws(Response) -> [String: Bytes] {
        var found: [String: Bytes] = [:]
        for pair in query.utf8.split(separator: UInt8(ascii: "&")) {
            let spaced = pair.map { $0 == UInt8(ascii: "+") ? UInt8(ascii: " ") : $0 }
            let end = spaced.firstIndex(of: UInt8(ascii: "=")) ?? spaced.count
            guard let name = try Self.decode(spaced[..<end]).text, names.contains(name) else {
                let known = names.isEmpty ? "none" : names.joined(separator: ", ")
                throw .malformed("a parameter is unknown; this request accepts \(known)")
            }
            let value = try Self.decode(spaced.dropFirst(end + 1))
            guard found.updateValue(value, forKey: name) == nil else {
                throw .malformed("the parameter \(name) is given twice")
            }
        }
        return found
    }

    /// Returns the parameters, and `timeoutMs`, as members of a JSON request.
    func members(allowing names: [String]) throws(Response) -> [JSON.Member] {
        try parameters(allowing: names + ["timeoutMs"]).map { name, value in
            let text = value.text ?? ""
            return switch name {
            case "key", "prefix", "from", "to": JSON.Member(name, bytes: value)
            case "limit", "timeoutMs", "leaseMs", "waitMs": JSON.Member(name, .number(text))
            case "staleMs": JSON.Member("staleWithinMs", .number(text))
            case "reverse", "inOrder": JSON.Member(name, Bool(text).map(JSON.bool) ?? .string(text))
            // Base64 has no spaces, so a space was a plus sign without its escape.
            case "after", "page":
                JSON.Member(name, .string(String(text.map { $0 == " " ? "+" : $0 })))
            default: JSON.Member(name, .string(text))
            }
        }
    }

    /// Replaces each escape `%XX` by its byte.
    static func decode(_ text: ArraySlice<UInt8>) throws(Response) -> Bytes {
        guard text.contains(UInt8(ascii: "%")) else { return Bytes(Array(text)) }
        var (bytes, rest) = ([UInt8](), text.makeIterator())
        func digit() -> Int? { rest.next().flatMap { Character(Unicode.Scalar($0)).hexDigitValue } }
        while let byte = rest.next() {
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte)
                continue
            }
            guard let high = digit(), let low = digit() else {
                throw .malformed("a % in the URL needs two hexadecimal digits: write % as %25")
            }
            bytes.append(UInt8(high << 4 | low))
        }
        return Bytes(bytes)
    }
}
