import TenonCore

@testable import TenonStore

extension BlockBuilder {
    mutating func add(_ key: [UInt8], _ version: Timestamp, isTombstone: Bool, _ value: Bytes) {
        unsafe value.withUnsafeBytes { unsafe add(key, version, isTombstone: isTombstone, $0) }
    }
}

extension TableWriter {
    mutating func add(_ key: [UInt8], _ version: Timestamp, isTombstone: Bool, _ value: Bytes)
        throws(StoreError)
    {
        try unsafe value.withUnsafeBytes { bytes throws(StoreError) in
            _ = try unsafe add(key, version, isTombstone: isTombstone, bytes)
        }
    }
}
