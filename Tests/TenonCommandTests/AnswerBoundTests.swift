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
        let answer = AnswerJSON.transacted(done, valueBytesMax: 5)
        #expect(answer["ok"] == true && answer["version"] == "7")
        let expected: JSON = [
            ["ok": true, "found": true, "value": "1234", "version": "3"],
            ["ok": true, "found": true, "valueOmitted": true, "version": "3"],
            ["ok": true, "found": true, "value": "9", "version": "3"],
        ]
        #expect(answer["results"] == expected)
    }
}
