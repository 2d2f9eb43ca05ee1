import TenonCore
import TenonKV
import TenonWaiting
import TenonWire
import Testing

@testable import TenonNodeSettings
@testable import TenonReplica
@testable import TenonRequestGate

/// The bounds for writes that wait in a leader's memory, for a lock or for a line.
@Suite struct WaitingWriteTests {
    /// Offers puts of a principal to the queue, and returns the number of those that it takes.
    private func offer(_ numbers: Range<UInt64>, of name: String, to queue: inout LockQueue) -> Int
    {
        let connection = ClientConnection(
            ClientAccount(
                id: ConnectionID(1), as: Credential(.client(name), serial: "01", issuedAt: .never),
                memory: ClientMemory(NodeConfiguration(name: "n1", members: [])),
                meter: RequestMeter(slowBound: .seconds(1))), now: .zero)
        connection.caller.refresh(by: .founding, at: WallTime(milliseconds: 0))
        let waiter = connection.began(RequestID(1), bytes: 1, now: .zero)
        return numbers.count { number in
            let session = Session(
                client: ClientID(high: 1, low: number), sequence: SequenceNumber(1),
                firstIssue: Timestamp(number), lowWaterMark: SequenceNumber(1))
            let put = Operation.put(key: Bytes("k\(number)"), value: "", condition: .none)
            let command = Bytes(Command(operation: put, session: session).encoded())
            let write = ArrivingWrite(
                command: command, keys: [], waiter: waiter, deadline: .distantFuture)
            return queue.add(LockedWrite(write))
        }
    }

    @Test func `a full lock queue takes a quarter more, but only from other principals`() {
        var queue = LockQueue()
        let first = offer(0..<4_100, of: "greedy", to: &queue)
        let second = offer(4_100..<5_200, of: "modest", to: &queue)
        #expect(first == 4_096 && second == 1_024)
    }

    @Test func `four writes of up to 4 KiB pass a full line`() {
        var gate = LineGate()
        gate.grant(0, now: .zero)
        let passed = [4_097, 4_096, 4_096, 4_096, 4_096, 1].map {
            gate.admits($0, of: ConnectionID(1), now: .zero)
        }
        #expect(passed == [false, true, true, true, true, false])
    }
}
