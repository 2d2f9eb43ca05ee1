package import TenonCore
import TenonDispatch

/// The memory for the answers that the requests of a gateway hold (Rule Q7).
///
/// The size of an answer is unknown before it arrives. So a client drops an answer that does not
/// fit, and asks again when it fits. One request at a time may exceed the bound. Otherwise, requests could
/// wait for each other, each with some of its answers.
package final class AnswerPool: Sendable {
    /// The answers of one request, which count until the claim is freed.
    package final class Claim: AnswerClaim {
        private let pool: AnswerPool
        private let held = Locked<[TabletID?: Int]>([:])

        package init(on pool: AnswerPool) { self.pool = pool }

        deinit { releaseAll() }

        package func take(_ bytes: Int, of tablet: TabletID?) -> Bool {
            let id = ObjectIdentifier(self)
            let fits = pool.use.withLock { [bound = pool.bytesMax] use in
                if use.bytes + bytes > bound {
                    guard use.debtor ?? id == id else { return false }
                    use.debtor = id
                }
                use.bytes += bytes
                return true
            }
            if fits { held.withLock { $0[tablet, default: 0] += bytes } }
            return fits
        }

        package func release(_ tablet: TabletID) {
            pool.release(held.withLock { $0.removeValue(forKey: tablet) ?? 0 })
        }

        package func releaseAll() {
            pool.release(held.withLock { exchange(&$0, with: [:]).values.reduce(0, +) })
        }
    }

    private let bytesMax: Int
    private let use = Locked<(bytes: Int, debtor: ObjectIdentifier?)>((0, nil))

    package init(bytesMax: Int) { self.bytesMax = bytesMax }

    private func release(_ bytes: Int) {
        guard bytes > 0 else { return }
        use.withLock { use in
            use.bytes -= bytes
            if use.bytes <= bytesMax { use.debtor = nil }
        }
    }
}
