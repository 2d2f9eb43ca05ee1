import TenonCore
import TenonKV
import Testing

@testable import TenonNode
@testable import TenonReplica

@Suite struct WaitGraphTests {
    private func age(_ time: UInt64) -> Seniority {
        let session = Session(
            client: ClientID(high: 1, low: 1), sequence: SequenceNumber(1), firstIssue: .zero,
            lowWaterMark: SequenceNumber(0))
        return Seniority(time: Timestamp(time), id: TransactionID(session))
    }

    @Test(arguments: [UInt64(50), 500])
    func `the work for a write does not grow with the line of a hot key`(count: UInt64) {
        var graph = WaitGraph<UInt64>()
        for number in 0..<count {
            let request = LockRequest(reads: [], writes: ["hot", Bytes("own\(number)")])
            graph.add(number, wanting: request, age(number), hasTurn: false)
        }
        let order = (0..<count).map { _ in
            graph.release(claimingRanges: true, takesLocks: { _ in true }, awaited: { _ in nil })
        }
        #expect(order == (0..<count).map { [$0] })
        #expect(graph.visits <= 3 * Int(count))
    }

    private func drawRequest(_ draws: inout SeededGenerator) -> LockRequest {
        var part = Transaction(conditions: [], then: [])
        for _ in 0...draws.below(2) {
            let byte = UInt8(draws.below(6))
            switch draws.below(11) {
            case 0: part.scanned = [KeyInterval(lower: [byte], upper: [byte + 2])]
            case 1: part.then.append(.deleteRange(from: [byte], to: [byte + 2]))
            case 2...4: part.then.append(.get(key: [byte]))
            case 5...7: part.then.append(.add(Addition(key: [byte], amount: 1).shared))
            default: part.then.append(.delete(key: [byte], condition: .none))
            }
        }
        return LockRequest(.transaction(part))
    }

    @Test func `a check releases the same writes as a walk through all writes`() {
        typealias Write = (number: UInt64, request: LockRequest)
        var (draws, graph) = (SeededGenerator(seed: 2), WaitGraph<Write>())
        for number in UInt64(0)..<400 {
            let request = drawRequest(&draws)
            graph.add(
                (number, request), wanting: request, age(number + draws.below(20)),
                hasTurn: draws.below(20) == 0)
            _ = graph.remove { _ in draws.below(40) == 0 }
            let isFree = { (write: Write) in (write.number + number) % 5 == 0 }
            let takesLocks = { (write: Write) in write.number % 2 == 0 }
            var earlier = KeyClaims()
            let expected = graph.writes.filter { write in
                let leaves = !earlier.conflicts(with: write.request) && isFree(write)
                if !leaves || takesLocks(write) {
                    earlier.addKeys(of: write.request)
                    earlier.addRanges(of: write.request)
                }
                return leaves
            }
            let released = graph.release(claimingRanges: true, takesLocks: takesLocks) {
                isFree($0) ? nil : $0.request
            }
            #expect(released.map(\.number) == expected.map(\.number))
            let next = drawRequest(&draws)
            #expect(graph.isClaimed(next) == (!graph.isEmpty && earlier.conflicts(with: next)))
        }
    }
}
