import TenonCore
import TenonKeys
import TenonSecurity
import Testing

/// The ciphers of the host's OpenSSL. SM4-GCM is tested only on a host that has it.
@Suite struct CipherTests {
    /// The results of Python's package `cryptography` for the same HKDF and GCM.
    private static let expected: [Cipher: String] = [
        .aes256GCM: "126bd99a142f21202fe2e7c5598d36a4bd7903c76a8034e9d4b9d6dd5b6669f039b382",
        .sm4GCM: "0b4fabbd13ef8749e481b5250ea23430e015fbdd49241344a5baabfa7bf49ed808a1e3",
    ]

    private func keyring(_ cipher: Cipher) -> OpenSSLKeyring {
        OpenSSLKeyring(
            [DataKey(id: KeyID(7), cipher: cipher, material: Array(0..<32))], current: KeyID(7))
    }

    @Test(arguments: Cipher.allCases.filter(\.isAvailable))
    func `a cipher gives the known bytes`(cipher: Cipher) throws {
        let sealer = try keyring(cipher).sealer(KeyID(7), salt: Array(32..<64))
        let (text, nonce): (Bytes, UInt64) = ("alice has 100 euros", 0x0102_0304_0506_0708)
        let sealed = Bytes(sealer.seal(text, nonce: nonce, authenticating: "header"))
        #expect(sealed.hexadecimalText == Self.expected[cipher])
        #expect(try sealer.open(sealed, nonce: nonce, authenticating: "header") == text.array)
        let tagged = Bytes(text.array + sealer.tag(of: text, nonce: 1))
        #expect(sealer.isAuthentic(tagged, nonce: 1) && !sealer.isAuthentic(tagged, nonce: 2))
        // A context that has served other calls gives the same bytes.
        #expect(sealer.seal(text, nonce: nonce, authenticating: "header") == sealed.array)
        for _ in 1...2 {
            #expect(try sealer.open(sealed, nonce: nonce, authenticating: "header") == text.array)
        }
    }

    @Test func `a host has AES, and names each cipher that it lacks`() {
        #expect(Cipher.aes256GCM.isAvailable)
        for cipher in Cipher.allCases where !cipher.isAvailable {
            #expect(throws: KeyError.unsupported(cipher)) {
                try FileKey.fresh(from: keyring(cipher))
            }
        }
    }

    @Test(arguments: Cipher.allCases.filter(\.isAvailable))
    func `a box refuses each cut and each flipped bit, also with a valid checksum`(cipher: Cipher)
        throws
    {
        let (keys, content) = (keyring(cipher), Array("content".utf8))
        let box = try SealedBox.seal(content, purpose: "a", with: keys)
        #expect(try SealedBox.seal(content, purpose: "a", with: keys) != box)
        #expect(try SealedBox.open(box, purpose: "a", with: keys) == content)
        #expect(throws: KeyError.tampered) { try SealedBox.open(box, purpose: "b", with: keys) }
        let body = Array(box.dropLast(4))
        // Without its magic, a file is no box. The reader of the content then refuses it.
        for place in 8..<body.count {
            let flipped = (0..<8).map { bit in
                var changed = body
                changed[place] ^= 1 << bit
                return changed
            }
            for changed in flipped + [Array(body[..<place])] {
                var file = ByteWriter(appendingTo: changed)
                file.uint32(CRC32C(changed).rawValue)
                #expect(throws: KeyError.self) {
                    try SealedBox.open(file.bytes, purpose: "a", with: keys)
                }
            }
        }
    }
}
