import NIOCore
import SwiftProtobuf
import TenonEtcd
import TenonText

/// The bytes of one request.
struct MessageBody {
    /// Transactions can be nested half as deep. The bound protects the stack.
    static let depthMax = 32
    /// The most names of unknown fields in JSON. Each costs another pass over the request.
    private static let unknownNamesMax = 8
    /// The most requests in one body of JSON.
    private static let requestsMax = 4_096

    let bytes: ByteBuffer
    let isJSON: Bool

    /// The size of the request in gRPC. For JSON it is an estimate, by the ratio of base64.
    var byteCount: Int { isJSON ? bytes.readableBytes / 4 * 3 : bytes.readableBytes }

    /// Cuts JSON behind each outermost object. Returns at least one piece.
    static func requests(inJSON body: ByteBuffer) -> [ByteBuffer] {
        let text = body.readableBytesView
        var (depth, isInString, isEscaped) = (0, false, false)
        var starts: [Int] = []
        for (place, byte) in zip(text.indices, text) where starts.count < requestsMax {
            switch Unicode.Scalar(byte) {
            case _ where isEscaped: isEscaped = false
            case "\\": isEscaped = true
            case "\"": isInString.toggle()
            case "{" where !isInString:
                if depth == 0 { starts.append(place) }
                depth += 1
            case "}" where !isInString: depth -= 1
            default: break
            }
        }
        let borders = [text.startIndex] + starts.dropFirst() + [text.endIndex]
        return zip(borders, borders.dropFirst()).map { ByteBuffer(text[$0..<$1]) }
    }

    func decoded<Request: Message>() throws(EtcdError) -> Request {
        guard bytes.readableBytes > 0 else { return Request() }
        let array = [UInt8](buffer: bytes)
        do {
            if isJSON { return try (try? Self.strictly(array)) ?? Self.leniently(array) }
            var options = BinaryDecodingOptions()
            (options.discardUnknownFields, options.messageDepthLimit) = (true, Self.depthMax)
            return try Request(serializedBytes: array, partial: true, options: options)
        } catch {
            throw isJSON
                ? EtcdError(.invalidArgument, "the body is no JSON of this call: \(error)")
                : EtcdError(.internal, "grpc: error unmarshalling request: \(error)")
        }
    }

    private static func strictly<Request: Message>(_ text: [UInt8]) throws -> Request {
        var options = JSONDecodingOptions()
        options.messageDepthLimit = depthMax
        return try Request(jsonUTF8Bytes: text, options: options)
    }

    /// Also takes escapes and line breaks in base64, and the fields of newer clients, as etcd does.
    private static func leniently<Request: Message>(_ text: [UInt8]) throws -> Request {
        let json = try JSONParser.parse(text[...])
        var unknown: Set<String> = []
        while true {
            do {
                return try strictly(cleaned(json, without: unknown).bytes)
            } catch JSONDecodingError.unknownField(let name) where unknown.count < unknownNamesMax {
                try RequestSpelling.check(unknownField: name)
                guard unknown.insert(name).inserted else { throw JSONError("unknown field") }
            } catch JSONDecodingError.unrecognizedEnumValue {
                throw RequestSpelling.wrongWord(in: json) ?? JSONError("a word is unknown")
            }
        }
    }

    /// The parser bounds the depth of this recursion.
    private static func cleaned(_ json: JSON, without names: Set<String>) -> JSON {
        switch json {
        case .string(let text):
            .string(String(decoding: text.utf8.filter { $0 != 0x0A && $0 != 0x0D }, as: UTF8.self))
        case .array(let items): .array(items.map { cleaned($0, without: names) })
        case .object(let members):
            .object(
                members.filter { !names.contains($0.name) }
                    .map { JSON.Member($0.name, cleaned($0.value, without: names)) })
        default: json
        }
    }
}
