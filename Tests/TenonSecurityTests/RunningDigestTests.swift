import TenonCore
import TenonSecurity
import Testing

struct RunningDigestTests {
    @Test func `after each piece, the digest is that of the message so far`() throws {
        let digest = try RunningDigest()
        var message: [UInt8] = []
        for count in 0..<70 {
            let piece = [UInt8](repeating: UInt8(count), count: count)
            try digest.append(piece)
            message += piece
            #expect(digest.sha256 == Bytes(message).sha256)
        }
    }

    @Test func `the digest is that of FIPS 180-4`() {
        let digest = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"
        #expect(Bytes("abc").sha256.hexadecimalText == digest)
    }
}
