import TenonChecker
import TenonClient
import TenonCore
import TenonDrills

/// The load of the drill `repair`. Each put has a key of its own, so no later put hides a loss.
struct RepairLoad: Sendable {
    /// An acknowledged put.
    struct Put: Sendable {
        let number: Int
        let version: Version
        let time: Range<Instant>
    }

    private static let workers = 8
    /// The number and the length of the values that a repair must copy: 64 MiB together.
    private static let (largeValues, largeBytes) = (1_024, 64 << 10)
    /// The time between two puts of a worker, for 400 puts per second.
    private static let interval = Duration.milliseconds(20)

    let keyspace: Keyspace
    /// The first keys of all tablets, which take turns.
    let borders: [Bytes]
    let seed: UInt64

    /// Writes the large values.
    func fill() async throws -> [Put] {
        try await Workers.collect(from: Self.workers) { worker in
            var puts: [Put] = []
            for number in stride(from: worker, to: Self.largeValues, by: Self.workers) {
                puts.append(try await put(number))
            }
            return puts
        }
    }

    /// Writes small values until `isOver`. A failed put is nil.
    func run(until isOver: @escaping @Sendable () -> Bool) async throws -> [Put?] {
        try await Workers.collect(from: Self.workers) { worker in
            var puts: [Put?] = []
            while case let turn = ContinuousClock.now, !isOver() {
                puts.append(try? await put(Self.largeValues + puts.count * Self.workers + worker))
                try await Task.sleep(until: turn + Self.interval)
            }
            return puts
        }
    }

    /// Reads all puts back, and returns for each whether it is lost. A worker ends at its first
    /// failed read, so the result is shorter if a tablet does not serve.
    func readBack(_ puts: [Put]) async throws -> [Bool] {
        try await Workers.collect(from: Self.workers) { worker in
            var results: [Bool] = []
            for place in stride(from: worker, to: puts.count, by: Self.workers) {
                let put = puts[place]
                do {
                    let found = try await keyspace.get(key(put.number))
                    // Only this put writes the key, so a newer version excuses no other value.
                    results.append(
                        DrillMeasures.isLost(put.version, found: found)
                            || found?.bytes != value(put.number))
                } catch {
                    break
                }
            }
            return results
        }
    }

    private func put(_ number: Int) async throws -> Put {
        let (value, start) = (value(number), DrillClock.now)
        let version = try await keyspace.put(key(number), value)
        return Put(number: number, version: version, time: start..<DrillClock.now)
    }

    private func key(_ number: Int) -> Bytes {
        let border = borders[(number / Self.workers + number % Self.workers) % borders.count]
        return Bytes(border.array + Array("!repair/\(number)".utf8))
    }

    private func value(_ number: Int) -> Bytes {
        var random = SeededGenerator(seed: seed &+ UInt64(number))
        return random.value(words: number < Self.largeValues ? Self.largeBytes / 8 : 12)
    }
}
