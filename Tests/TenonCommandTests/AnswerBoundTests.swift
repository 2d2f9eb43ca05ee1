import TenonCore
import TenonRequests
import TenonText
import Testing

@testable import TenonClient

@Suite struct AnswerBoundTests {
    @Test func `a transaction with too many values still reports its commit`() {
        let steps: [OperationResult] = ["1234", "5678", "9"].map {
            .value(StoredValue(bytes: $0, version: Timestamp(3)))
        }
        let done = TransactionResult(
            succeeded: true, results: steps, at: Point(tablet: TabletID(2), version: Timestamp(7)))
        let answer = AnswerJSON.transacted(done, valueBytesMax: 1)
        #expect(answer["ok"] == true && answer["version"] == "7")
        let expected: JSON = [
            ["ok": true, "found": true, "value": "1234", "version": "3"],
            ["ok": true, "found": true, "valueOmitted": true, "version": "3"],
            ["ok": true, "found": true, "value": "9", "version": "3"],
        ]
        #expect(answer["results"] == expected)
    }

    @Test(arguments: [(UInt8(ascii: "a"), 3), (0xFF, 3), (0, 2)])
    func `only the size of the JSON omits values`(byte: UInt8, kept: Int) {
        let value = StoredValue(bytes: Bytes([UInt8](repeating: byte, count: 3)), version: .zero)
        let done = TransactionResult(
            succeeded: true, results: Array(repeating: .value(value), count: 3),
            at: Point(tablet: TabletID(2), version: Timestamp(7)))
        let text = AnswerJSON.transacted(done, valueBytesMax: 8).text
        #expect(text.ranges(of: "valueOmitted").count == 3 - kept)
    }

    @Test func `the counted size of each byte is its written size`() {
        for byte in UInt8.min...UInt8.max {
            let bytes = Bytes([byte])
            let written = JSON.Member("value", bytes: bytes).value.text.utf8.count
            #expect(JSON.encodedSize(of: bytes) + 2 == written)
        }
    }
}
