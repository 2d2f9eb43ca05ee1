import Foundation

/// Finds LZ4 blocks without knowing the format of their file: it decodes from each position.
///
/// Source: LZ4 block format description, github.com/lz4/lz4.
struct CompressedTexts {
    private static let pageBytes = 4 << 10
    private static let textBytesMax = 1 << 20

    private let bytes: [UInt8]

    /// Returns all texts that parts of the file decompress to. Some of them are nonsense.
    static func all(in file: Data) -> [Data] {
        let (decoder, zeros) = (Self(bytes: Array(file)), Data(count: pageBytes))
        var texts: [Data] = []
        for first in stride(from: 0, to: file.count, by: pageBytes) {
            let page = first..<min(first + pageBytes, file.count)
            guard file.subdata(in: page) != zeros else { continue }
            // A block begins with literals.
            for start in page where decoder.bytes[start] >= 16 {
                if let text = decoder.text(from: start) { texts.append(Data(text)) }
            }
        }
        return texts
    }

    /// Decodes up to the first invalid match. Returns nil if there is no valid match before it.
    private func text(from start: Int) -> [UInt8]? {
        var (place, text) = (start, [UInt8]())
        while place < bytes.count, text.count < Self.textBytesMax {
            let token = Int(bytes[place])
            place += 1
            let count = length(token >> 4, at: &place)
            let end = min(place + count, bytes.count)
            let distance = end + 2 <= bytes.count ? Int(bytes[end]) + 256 * Int(bytes[end + 1]) : 0
            guard distance > 0, distance <= text.count + count else {
                return text.isEmpty ? nil : text + bytes[place..<end]
            }
            text += bytes[place..<end]
            place = end + 2
            let copied = 4 + length(token & 15, at: &place)
            for _ in 0..<copied { text.append(text[text.count - distance]) }
        }
        return text
    }

    private func length(_ nibble: Int, at place: inout Int) -> Int {
        var (sum, continues) = (nibble, nibble == 15)
        while continues, place < bytes.count {
            sum += Int(bytes[place])
            continues = bytes[place] == 255
            place += 1
        }
        return sum
    }
}
