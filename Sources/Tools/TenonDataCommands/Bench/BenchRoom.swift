import ArgumentParser
import Dispatch
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonTerminal
import TenonText

/// The range of keys that belongs to a benchmark, which changes no other key.
///
/// A *temporary* room has a random prefix, and is deleted after the run. A *lasting* room is a
/// prefix that had no keys when a benchmark first used it. Its *mark* is a key that records this.
struct BenchRoom: Sendable {
    private static let name = "tenon-bench"

    /// The prefix of all keys.
    let prefix: Bytes
    private let keyspace: Keyspace
    /// The key of the mark; nil in a temporary room.
    private let mark: Bytes?

    /// Runs `body` with a new range under `prefix`, and deletes the range, also after an interrupt.
    /// After a wrong value, the keys stay, because they are the evidence.
    static func withTemporary(
        under prefix: Bytes, in keyspace: Keyspace,
        _ body: @escaping @Sendable (BenchRoom) async throws -> Void
    ) async throws {
        let own = "\(name)-\(hexadecimal(UInt64.random(in: 0 ... .max), digits: 16))/"
        let room = BenchRoom(prefix: Bytes(prefix.array + own.utf8), keyspace: keyspace, mark: nil)
        // A rule can forbid range deletions. Then the benchmark must not begin.
        _ = try await keyspace.deleteRange(prefix: room.prefix)
        let work = Task { try await body(room) }
        let ended = Task {
            let result = await work.result
            if case .failure(let exit as ExitCode) = result, exit == Exit.negative {
                room.noteRemains()
            } else {
                try await room.delete()
            }
            try result.get()
        }
        try await withInterruptCleanUp {
            work.cancel()
            waitBlocking(for: ended)
        } body: {
            let result = await ended.result
            // After an interrupt, the handler ends the process, and chooses the exit code.
            if work.isCancelled { try await Task.sleep(for: .seconds(60)) }
            try result.get()
        }
    }

    /// Blocks the thread of a signal's handler, which ends the process afterwards.
    private static func waitBlocking(for task: Task<Void, any Error>) {
        let done = DispatchSemaphore(value: 0)
        Task {
            _ = await task.result
            done.signal()
        }
        done.wait()
    }

    /// Returns the room of all keys with `prefix`.
    ///
    /// - Throws: ``InputError`` if the prefix has keys, and no benchmark has marked it.
    static func lasting(_ prefix: Bytes, in keyspace: Keyspace) async throws -> BenchRoom {
        let mark = Bytes(prefix.array + name.utf8)
        let room = BenchRoom(prefix: prefix, keyspace: keyspace, mark: mark)
        guard try await keyspace.read(mark).value == nil else { return room }
        if let item = try await keyspace.firstItems(of: ScanRange(prefix: prefix), limit: 1).items
            .first
        {
            throw InputError(
                "--keep-keys needs a prefix without keys, but \(item.key) exists: choose another "
                    + "--key-prefix or --keyspace, or omit --keep-keys")
        }
        _ = try await keyspace.write(mark, Bytes())
        return room
    }

    /// The first keys of a benchmark, which all have values of one size.
    struct Stock {
        let count: UInt64
        let valueSize: Int
    }

    /// Returns the keys that an earlier run has stored completely; nil if there are none.
    func stock() async throws -> Stock? {
        guard let mark, let text = try await keyspace.read(mark).value?.text else { return nil }
        let numbers = text.split(separator: " ").compactMap { UInt64($0) }
        guard numbers.count == 2 else { return nil }
        return Stock(count: numbers[0], valueSize: Int(clamping: numbers[1]))
    }

    /// Records the stock for later runs.
    func setStock(_ stock: Stock?) async throws {
        guard let mark else { return }
        _ = try await keyspace.write(mark, Bytes(stock.map { "\($0.count) \($0.valueSize)" } ?? ""))
    }

    private func delete() async throws {
        do {
            _ = try await keyspace.deleteRange(prefix: prefix)
        } catch {
            noteRemains()
            throw error
        }
    }

    private func noteRemains() { Console.note("the keys with the prefix \(prefix) remain") }
}
