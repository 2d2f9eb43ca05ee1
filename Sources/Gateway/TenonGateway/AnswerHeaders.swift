import NIOHPACK
import NIOHTTP1
import TenonCore
import TenonEtcd

/// The header fields of answers in HTTP/2.
extension HPACKHeaders {
    static let grpcStart: HPACKHeaders = [":status": "200", "content-type": "application/grpc"]
    /// The answer to `Expect: 100-continue`.
    static let proceed: HPACKHeaders = [":status": "100"]
    private static let success: HPACKHeaders = ["grpc-status": "0"]
    private static let messageBytesMax = 1_024

    init(of page: WebPage) {
        self = [":status": "\(page.status.code)", "content-type": page.contentType]
    }

    /// Creates the trailers of gRPC. `isAlone` says that no other fields precede them.
    init(ending error: EtcdError?, isAlone: Bool) {
        self = Self.success
        if let error, error.code != .ok {
            let text = error.description.utf8.prefix(Self.messageBytesMax).map { byte in
                (0x20...0x7E).contains(byte) && byte != UInt8(ascii: "%")
                    ? String(Unicode.Scalar(byte))
                    : "%" + hexadecimal(UInt64(byte), digits: 2).uppercased()
            }
            self = ["grpc-status": "\(error.code.rawValue)", "grpc-message": text.joined()]
        }
        guard isAlone else { return }
        let status = exchange(&self, with: .grpcStart)
        add(contentsOf: status)
    }
}
