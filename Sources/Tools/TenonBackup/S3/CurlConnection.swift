import CCurl
import Glibc
import TenonCore

/// A handle of libcurl, which keeps its connection between transfers. It follows no redirect.
///
/// `@unchecked Sendable`: ``WebClient`` gives a connection to one thread at a time.
@safe final class CurlConnection: @unchecked Sendable {
    private static let connectSecondsMax = 10
    /// The longest rest of a connection. Firewalls forget old connections without a message.
    private static let idleSecondsMax = 15

    /// The functions never change after the load.
    nonisolated(unsafe) private static let library: Result<ccurl_library, BackupError> = {
        var curl = unsafe ccurl_library()
        guard let reason = unsafe ccurl_load(&curl) else { return unsafe .success(curl) }
        let problem = "S3 needs libcurl (\(unsafe String(cString: reason)))"
        return unsafe .failure(BackupError(.refused, "\(problem): install the package libcurl4"))
    }()

    private let curl: ccurl_library
    private let handle: UnsafeMutableRawPointer

    init() throws {
        unsafe curl = try Self.library.get()
        guard let handle = unsafe curl.easy_init() else { throw Self.outOfMemory }
        unsafe self.handle = handle
    }

    deinit { unsafe curl.easy_cleanup(handle) }

    /// Sends the request, and returns the answer. Blocks the thread.
    func perform(_ transfer: WebTransfer, with settings: WebSettings) throws -> WebAnswer {
        // libcurl borrows the list of headers, the buffer for its message, and the transfer.
        var headers: UnsafeMutablePointer<curl_slist>?
        let message = UnsafeMutablePointer<CChar>.allocate(capacity: Int(CURL_ERROR_SIZE))
        unsafe message.initialize(to: 0)
        defer {
            unsafe curl.easy_reset(handle)
            unsafe curl.slist_free_all(headers)
            unsafe message.deallocate()
            extendLifetime(transfer)
        }
        // A name without a value removes a header that libcurl would add.
        for line in try transfer.headerLines() + ["accept:", "content-type:", "expect:"] {
            guard let list = unsafe curl.slist_append(headers, line) else { throw Self.outOfMemory }
            unsafe headers = list
        }
        try check(unsafe ccurl_set_pointer(curl, handle, CURLOPT_HTTPHEADER, headers))
        try check(unsafe ccurl_set_pointer(curl, handle, CURLOPT_ERRORBUFFER, message))

        let proxy = settings.proxy(for: transfer.origin)
        try setRoute(through: proxy, except: settings.directHosts)
        try setTrust(settings)
        try setRequest(of: transfer)
        try setCallbacks(to: transfer)

        let code = unsafe curl.easy_perform(handle)
        guard code == CURLE_OK else {
            throw transfer.refusal ?? failure(code, unsafe String(cString: message), proxy: proxy)
        }
        return transfer.answer(status: UInt(number(CURLINFO_RESPONSE_CODE)))
    }

    // MARK: Options

    private func setRoute(through proxy: String?, except directHosts: String) throws {
        // Only an empty text keeps libcurl from choosing a proxy by the variables.
        try set(CURLOPT_PROXY, proxy ?? "")
        try set(CURLOPT_NOPROXY, directHosts)
        try set(CURLOPT_SUPPRESS_CONNECT_HEADERS, 1)
        try set(CURLOPT_CONNECTTIMEOUT, Self.connectSecondsMax)
        try set(CURLOPT_MAXAGE_CONN, Self.idleSecondsMax)
        try set(CURLOPT_NOSIGNAL, 1)
    }

    /// libcurl checks the certificate and its name by default.
    private func setTrust(_ settings: WebSettings) throws {
        try set(CURLOPT_SSLVERSION, Int(CURL_SSLVERSION_TLSv1_2))
        try set(CURLOPT_SSL_OPTIONS, Int(CURLSSLOPT_NO_PARTIALCHAIN))
        if let bundle = settings.bundle {
            try set(CURLOPT_CAINFO, bundle)
            // Otherwise, libcurl would also trust the folder of the system.
            return try check(unsafe ccurl_set_text(curl, handle, CURLOPT_CAPATH, nil))
        }
        if let file = settings.systemFile { try set(CURLOPT_CAINFO, file) }
        if let folder = settings.systemFolder { try set(CURLOPT_CAPATH, folder) }
    }

    private func setRequest(of transfer: WebTransfer) throws {
        try set(CURLOPT_URL, transfer.url())
        // The signature covers the path, also with `..` in it.
        try set(CURLOPT_PATH_AS_IS, 1)
        try set(CURLOPT_HTTP_VERSION, Int(CURL_HTTP_VERSION_1_1))
        try set(CURLOPT_CUSTOMREQUEST, transfer.request.method)
        let body = transfer.request.body.array
        try set(CURLOPT_POSTFIELDSIZE, body.count)
        try check(unsafe ccurl_set_pointer(curl, handle, CURLOPT_COPYPOSTFIELDS, body))
    }

    private func setCallbacks(to transfer: WebTransfer) throws {
        let context = unsafe Unmanaged.passUnretained(transfer).toOpaque()
        for option in [CURLOPT_HEADERDATA, CURLOPT_WRITEDATA, CURLOPT_XFERINFODATA] {
            try check(unsafe ccurl_set_pointer(curl, handle, option, context))
        }
        // A receiver ends the transfer with another result than `count`, and an observer with 1.
        let onLine: curl_write_callback = { start, _, count, context in
            let line = unsafe UnsafeRawBufferPointer(start: start, count: count)
            return unsafe WebTransfer.at(context)?.receive(line: line) == true ? count : 0
        }
        let onPiece: curl_write_callback = { start, _, count, context in
            let piece = unsafe UnsafeRawBufferPointer(start: start, count: count)
            return unsafe WebTransfer.at(context)?.receive(piece: piece) == true ? count : 0
        }
        let onProgress: curl_xferinfo_callback = { context, _, received, _, sent in
            unsafe WebTransfer.at(context)?.advance(to: Int(received + sent)) == true ? 0 : 1
        }
        try check(unsafe ccurl_set_receiver(curl, handle, CURLOPT_HEADERFUNCTION, onLine))
        try check(unsafe ccurl_set_receiver(curl, handle, CURLOPT_WRITEFUNCTION, onPiece))
        try check(unsafe ccurl_set_observer(curl, handle, CURLOPT_XFERINFOFUNCTION, onProgress))
        try set(CURLOPT_NOPROGRESS, 0)
    }

    private func set(_ option: CURLoption, _ number: Int) throws {
        try check(unsafe ccurl_set_number(curl, handle, option, number))
    }

    private func set(_ option: CURLoption, _ text: String) throws {
        try check(unsafe ccurl_set_text(curl, handle, option, text))
    }

    private func number(_ info: CURLINFO) -> Int { unsafe ccurl_get_number(curl, handle, info) }

    // MARK: Errors

    private static let outOfMemory = BackupError(.target, "libcurl has no memory")

    private func check(_ code: CURLcode) throws {
        guard code != CURLE_OK else { return }
        throw BackupError(
            .target, "libcurl refuses an option (\(text(of: code))): install the package libcurl4")
    }

    private func text(of code: CURLcode) -> String {
        unsafe curl.easy_strerror(code).map { unsafe String(cString: $0) }
            ?? "error \(code.rawValue)"
    }

    /// Adds the cause and the remedy to the message of libcurl.
    private func failure(_ code: CURLcode, _ message: String, proxy: String?) -> BackupError {
        var problem = message.isEmpty ? text(of: code) : message
        let systemError = Int32(number(CURLINFO_OS_ERRNO))
        if code == CURLE_COULDNT_CONNECT, systemError != 0 {
            problem += " (\(unsafe String(cString: strerror(systemError))))"
        }
        if code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE {
            problem += "; check AWS_CA_BUNDLE and the name of the endpoint"
        }
        if let proxy {
            // libcurl quotes a malformed proxy, which may contain a password.
            problem.replace(proxy, with: proxy.split(separator: "@").last ?? "")
            problem += "; https_proxy is set, so add the store to no_proxy if it needs no proxy"
        }
        return BackupError(.target, problem)
    }
}

extension WebTransfer {
    /// Returns the transfer behind the context of a callback.
    fileprivate static func at(_ context: UnsafeMutableRawPointer?) -> WebTransfer? {
        unsafe context.map { unsafe Unmanaged<WebTransfer>.fromOpaque($0).takeUnretainedValue() }
    }
}
