import TenonCore

/// A client's request for a keyspace that its directory hides. The client cannot route the real
/// request, so it sends the name to any node, which records the denial.
///
/// The request reads a key of tablet 1, which every release denies.
package enum HiddenKeyspace {
    private static let prefix: Bytes = "hidden keyspace "

    /// Returns the request; nil if the directory hides nothing.
    package static func request(for name: String, missingIn directory: Directory?) -> RequestBody? {
        guard let directory, directory.isClipped, Limits.isName(name) else { return nil }
        return .get(key: Bytes(prefix.array + Array(name.utf8)), at: nil)
    }

    /// Returns the text of the denial, which does not reveal whether the keyspace exists.
    package static func denial(of name: String) -> String {
        "this client has no rights in a keyspace \"\(name)\": see `tenon access test`"
    }

    /// Returns the name of the keyspace; nil for any other request.
    package static func name(in request: Request) -> String? {
        guard request.header.tablet == .directory, case .get(let key, _, _) = request.body,
            key.starts(with: prefix)
        else { return nil }
        return key[prefix.count..<key.count].text.flatMap { Limits.isName($0) ? $0 : nil }
    }
}
