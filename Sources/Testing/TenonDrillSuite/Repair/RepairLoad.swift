import TenonClient
import TenonCore
import TenonDrills

/// The load of the drill `repair`. Each put has a key of its own, so no later put hides a loss.
struct RepairLoad: Sendable {
    /// An acknowledged put.
    struct Put: Sendable {
        let number: Int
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
        try await inParallel { worker in
            var puts: [Put] = []
            for number in stride(from: worker, to: Self.largeValues, by: Self.workers) {
                puts.append(try await put(number))
            }
            return puts
        }
    }

    /// Writes small values until `isOver`. A failed put is nil.
    func run(until isOver: @escaping @Sendable () -> Bool) async throws -> [Put?] {
        try await inParallel { worker in
            var puts: [Put?] = []
            while case let turn = ContinuousClock.now, !isOver() {
                puts.append(try? await put(Self.largeValues + puts.count * Self.workers + worker))
                try await Task.sleep(until: turn + Self.interval)
            }
            return puts
        }
    }

    /// Reads all puts back, and returns for each whether its value is right. A worker ends at its
    /// first failed read, so the result is shorter if a tablet does not serve.
    func readBack(_ puts: [Put]) async throws -> [Bool] {
        try await inParallel { worker in
            var results: [Bool] = []
            for place in stride(from: worker, to: puts.count, by: Self.workers) {
                let number = puts[place].number
                do {
                    results.append(try await keyspace.get(key(number))?.bytes == value(number))
                } catch {
                    break
                }
            }
            return results
        }
    }

    private func put(_ number: Int) async throws -> Put {
        let (value, start) = (value(number), DrillClock.now)
        try await keyspace.put(key(number), value)
        return Put(number: number, time: start..<DrillClock.now)
    }

    private func key(_ number: Int) -> Bytes {
        let border = borders[(number / Self.workers + number % Self.workers) % borders.count]
        return Bytes(border.array + Array("!repair/\(number)".utf8))
    }

    private func value(_ number: Int) -> Bytes {
        var (random, writer) = (SeededGenerator(seed: seed &+ UInt64(number)), ByteWriter())
        let words = number < Self.largeValues ? Self.largeBytes / 8 : 12
        for _ in 0..<words { writer.uint64(random.next()) }
        return Bytes(writer.take())
    }

    private func inParallel<Item: Sendable>(
        _ work: @escaping @Sendable (Int) async throws -> [Item]
    ) async throws -> [Item] {
        try await withThrowingTaskGroup(of: [Item].self) { group in
            for worker in 0..<Self.workers { group.addTask { try await work(worker) } }
            return try await group.reduce(into: []) { $0 += $1 }
        }
    }
}
