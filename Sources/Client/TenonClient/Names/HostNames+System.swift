internal import Glibc
package import NIOCore

extension HostNames {
    /// Asks getaddrinfo(3), and blocks until it answers. The addresses keep their order.
    package static func askSystem(_ host: String) -> Result<[SocketAddress], Failure> {
        var hints = unsafe addrinfo()
        unsafe hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        let error = unsafe getaddrinfo(host, nil, &hints, &list)
        guard error == 0 else { return .failure(error == EAI_AGAIN ? .silent : .unknown) }
        defer { unsafe freeaddrinfo(list) }
        var found: [SocketAddress] = []
        var next = unsafe list
        while let entry = unsafe next?.pointee, let raw = unsafe UnsafeRawPointer(entry.ai_addr) {
            switch unsafe entry.ai_family {
            case AF_INET: found.append(.init(unsafe raw.load(as: sockaddr_in.self), host: host))
            case AF_INET6: found.append(.init(unsafe raw.load(as: sockaddr_in6.self), host: host))
            default: break
            }
            unsafe next = entry.ai_next
        }
        return found.isEmpty ? .failure(.unknown) : .success(found)
    }
}
