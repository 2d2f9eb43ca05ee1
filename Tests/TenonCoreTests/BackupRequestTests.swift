import TenonCore
import Testing

@Suite struct BackupRequestTests {
    private func request(from lower: Bytes, to upper: Bytes?, after: UInt64 = 1) -> BackupRequest {
        BackupRequest(
            .values, of: KeyInterval(lower: lower, upper: upper), after: Timestamp(after),
            through: Timestamp(9))
    }

    private func decoded(_ request: BackupRequest) throws -> BackupRequest {
        var writer = ByteWriter()
        request.encode(to: &writer)
        var reader = ByteReader(writer.take())
        return try BackupRequest(from: &reader)
    }

    @Test func `a request needs at least one key and one version`() throws {
        for valid in [request(from: "b", to: "b\0"), request(from: "b", to: nil, after: 8)] {
            #expect(try decoded(valid) == valid)
        }
        let empty = [
            request(from: "b", to: "b"), request(from: "b", to: "a"),
            request(from: "b", to: nil, after: 9),
        ]
        for request in empty {
            #expect(throws: DecodingError.malformed("a backup of no keys or no versions")) {
                try decoded(request)
            }
        }
    }
}
