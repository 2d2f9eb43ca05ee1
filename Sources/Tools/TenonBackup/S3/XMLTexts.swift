import CExpat
import TenonCore

/// The texts of an XML document, by the paths of their elements. Expat parses the document.
struct XMLTexts: Sendable {
    private let texts: [String: [String]]

    /// Returns nil if the document is malformed, is cut off, is too deep, or declares a type.
    init?(_ document: Bytes) {
        guard let count = Int32(exactly: document.count),
            let parser = unsafe XML_ParserCreate(nil)
        else { return nil }
        defer { unsafe XML_ParserFree(parser) }
        let collector = unsafe Collector(parser)
        unsafe XML_SetUserData(parser, Unmanaged.passUnretained(collector).toOpaque())
        unsafe XML_SetStartElementHandler(parser) { data, name, _ in
            guard let name = unsafe name else { return }
            unsafe Collector.at(data)?.open(String(cString: name))
        }
        unsafe XML_SetEndElementHandler(parser) { data, _ in unsafe Collector.at(data)?.close() }
        unsafe XML_SetCharacterDataHandler(parser) { data, text, count in
            unsafe Collector.at(data)?.text += UnsafeRawBufferPointer(
                start: text, count: Int(count))
        }
        // A type can define entities, which expand beyond the size of the document.
        unsafe XML_SetStartDoctypeDeclHandler(parser) { data, _, _, _, _ in
            unsafe Collector.at(data)?.stop()
        }
        let status = unsafe document.withUnsafeBytes {
            unsafe XML_Parse(parser, $0.baseAddress?.assumingMemoryBound(to: CChar.self), count, 1)
        }
        guard status == XML_STATUS_OK else { return nil }
        texts = collector.texts
    }

    /// Returns the texts at a path below the root, such as `Contents/Key`, in their order.
    subscript(path: String) -> [String] { texts[path] ?? [] }
}

/// Receives the events of a parser.
@safe private final class Collector {
    private static let depthMax = 16

    private let parser: XML_Parser
    private var path: [Substring] = []
    /// The text since the last tag.
    var text: [UInt8] = []
    private(set) var texts: [String: [String]] = [:]

    init(_ parser: XML_Parser) { unsafe self.parser = parser }

    static func at(_ data: UnsafeMutableRawPointer?) -> Collector? {
        unsafe data.map { unsafe Unmanaged<Collector>.fromOpaque($0).takeUnretainedValue() }
    }

    func open(_ name: String) {
        // The prefix of a namespace does not count.
        path.append(name.split(separator: ":").last ?? "")
        text = []
        if path.count > Collector.depthMax || name.utf8.count > Limits.nameBytesMax { stop() }
    }

    func close() {
        texts[path.dropFirst().joined(separator: "/"), default: []]
            .append(String(decoding: text, as: UTF8.self))
        (path, text) = (path.dropLast(), [])
    }

    func stop() { unsafe XML_StopParser(parser, 0) }
}
