internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The client's part in appends (Rule S15).
extension Keyspace {
    /// Gives the appends tie-breakers in the order of their steps. A random start keeps them apart
    /// from those of other open transactions. The repetitions of a given session get the same ones.
    func numberingAppends(of transaction: Transaction) -> Transaction {
        let seed = context?.session?.client.low ?? client.surroundings.next()
        var next = UInt32(seed % (UInt64(UInt32.max) - UInt64(Limits.transactionOperationsMax)))
        func numbered(_ step: Operation) -> Operation {
            guard case .append(let key, let value) = step else { return step }
            next += 1
            return .append(AppendedKey(prefix: key.prefix, tieBreaker: next), value: value)
        }
        var result = transaction
        (result.then, result.else) = (
            transaction.then.map(numbered), transaction.else.map(numbered)
        )
        return result
    }

    /// Waits until the tablets of the appends have applied their commit.
    ///
    /// The version of the commit can come from the faster clock of another tablet. Until then, a
    /// later append could get a lower version, and so lie before these appends. From logic version
    /// 7 on, the tablet lets the later append wait instead.
    func awaitAppends(among steps: [Operation], _ deadline: Instant) async throws(TenonError) {
        guard client.loop.directory.map({ $0.logic.inForce < .safeDefaults }) ?? true else {
            return
        }
        let keys = Dictionary(steps.compactMap(\.appendedKey).map { ($0.prefix, $0.template) }) {
            first, _ in first
        }
        do {
            _ = try await readEach(keys.values.sorted(), timeout: client.timeLeft(until: deadline))
        } catch {
            throw error.withUnknownOutcome
        }
    }
}
