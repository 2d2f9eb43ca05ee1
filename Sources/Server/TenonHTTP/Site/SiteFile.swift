import CTenonSite

/// The files in the program: the console, the runbooks and the OpenAPI description.
enum SiteFile {
    private static let types: [Substring: String] = [
        "html": "text/html; charset=utf-8", "css": "text/css; charset=utf-8",
        "js": "text/javascript; charset=utf-8", "md": "text/markdown; charset=utf-8",
        "svg": "image/svg+xml", "json": Response.jsonType,
    ]

    static func exists(_ name: String) -> Bool { unsafe ctenon_site_file(name) != nil }

    /// Returns the answer with a file. - Precondition: the file exists.
    static func response(_ name: String) -> Response {
        guard let text = unsafe ctenon_site_file(name),
            let type = name.split(separator: ".").last.flatMap({ types[$0] })
        else { preconditionFailure("the program has no file \(name) of a known type") }
        return Response(type: type, unsafe String(cString: text).utf8)
    }
}
