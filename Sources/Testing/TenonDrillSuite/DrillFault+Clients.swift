import TenonClient
import TenonCore
import TenonLocalCluster

/// Clients that die in the middle of a transaction over tablets (Rule S10).
extension DrillFault {
    /// Lets clients die one after the other, for the duration of the fault. Each client leaves a
    /// locked key, which another client then writes.
    func killClients() async throws -> FaultObservation {
        guard session.tablets.count > 1 else {
            throw ClusterError.badSetting("this drill needs two tablets: run `tenon tablet split`")
        }
        var seen = FaultObservation()
        let end = ContinuousClock.now + plan.duration
        repeat {
            // Consecutive numbers belong to different tablets.
            let keys = [0, 1].map {
                session.load.keys.abandoned(3 * seen.lockWaits.count + $0, round: round)
            }
            try await abandonTransaction(on: keys)
            let diedAt = DrillClock.now
            seen.problems = try await problems(afterDeathOn: keys)
            seen.lockWaits.append(diedAt..<DrillClock.now)
        } while seen.problems.isEmpty && ContinuousClock.now < end
        let delays = seen.lockWaits.map(\.length)
        let longest = delays.max() ?? .zero
        seen.found = "\(delays.count) dead clients delayed others by at most \(longest.seconds) s"
        seen.endedAt = DrillClock.now
        return seen
    }

    /// Starts a client that writes both keys in a transaction, but ends after its first prepare.
    private func abandonTransaction(on keys: [Bytes]) async throws {
        let transaction = Transaction(
            conditions: [], then: keys.map { .put(key: $0, value: "dead", condition: .none) })
        let isLocked = try await cluster.withClient {
            try await $0.keyspace(session.homes.keyspace)
                .abandon(transaction, afterVoteFor: keys[0])
        }
        guard isLocked else { throw ClusterError.badSetting("a tablet has refused its vote") }
    }

    /// Writes the locked key, and checks that the dead client has written neither key.
    private func problems(afterDeathOn keys: [Bytes]) async throws -> [String] {
        do throws(TenonError) {
            try await session.keyspace.write(keys[0], Bytes("alive"), if: .absent)
        } catch {
            return ["the key of a dead client cannot be written: \(error.message)"]
        }
        let other = try await session.keyspace.read(keys[1]).value
        return other == nil ? [] : ["a part of a dead client's transaction was written"]
    }
}
