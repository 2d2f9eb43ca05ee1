import TenonText
import Testing

@Suite struct ByteSearchTests {
    @Test(arguments: [0, 0x0A, 0x20] as [UInt8])
    func `each byte is found or passed at each place of a slice`(bound: UInt8) {
        let search = ByteSearch(for: 0x22, 0x5C, orBelow: bound)
        for filler in [0x23, 0xA2, 0xFF] as [UInt8] {
            for byte in UInt8.min...UInt8.max {
                let isWanted = byte == 0x22 || byte == 0x5C || byte < bound
                let found = (3..<23).map { place in
                    var bytes: [UInt8] = [0x22, 0x22, 0x22] + Array(repeating: filler, count: 20)
                    bytes[place] = byte
                    return search.index(in: bytes[2...], from: 3)
                }
                #expect(found == (3..<23).map { isWanted ? $0 : 23 }, "\(byte) among \(filler)")
            }
        }
    }
}
