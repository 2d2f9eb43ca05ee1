import Dispatch
import Glibc
import Synchronization
import TenonCore
import TenonClient
import TenonRequests
import TenonTerminal
import TenonText

/// The running watches of `tenon pipe`, by their `id`.
final class PipeWatches: Sendable {
    /// The largest number of watches at the same time.
    private static let watchesMax = 1_024

    private let client: TenonClient
    private let output: OutputStream
    private let outputFailed: @Sendable (OutputFailure) -> Void
    /// A watch leaves before its last line, so the reader of that line can use the `id` again.
    private let tasks = Locked<[JSON: Task<Void, Never>]>([:])
    /// The watches whose last line is still to be written.
    private let unfinished = DispatchGroup()
    private let isObservingOutput = Atomic(false)

    /// - Parameter outputFailed: must end the command.
    init(
        _ client: TenonClient, _ output: OutputStream,
        outputFailed: @escaping @Sendable (OutputFailure) -> Void
    ) {
        self.client = client
        self.output = output
        self.outputFailed = outputFailed
    }

    /// Starts a watch. The returned task ends after the first line: the start, or an error.
    func start(_ request: JSONWatch, id: JSON) -> Task<Watch?, Never> {
        observeOutput()
        return tasks.withLock { tasks in
            guard tasks[id] == nil else {
                return refuse(id, .invalid, "a watch with this \"id\" is running: choose another")
            }
            guard tasks.count < Self.watchesMax else {
                return refuse(id, .overloaded, "\(Self.watchesMax) watches are running: end one")
            }
            let start = Task { await self.open(request, id: id) }
            unfinished.enter()
            tasks[id] = Task {
                if let watch = await start.value { await self.follow(watch, request.limit, id: id) }
                self.unfinished.leave()
            }
            return start
        }
    }

    /// Ends a watch. The returned task ends after the last line; nil if no such watch is running.
    func cancel(_ id: JSON) -> Task<Void, Never>? {
        let task = tasks.withLock { $0[id] }
        task?.cancel()
        return task
    }

    /// Waits until all watches have ended.
    func waitForAll() async {
        await withCheckedContinuation { (done: CheckedContinuation<Void, Never>) in
            unfinished.notify(queue: .global()) { done.resume() }
        }
    }

    private func refuse(_ id: JSON, _ kind: TenonError.Kind, _ text: String) -> Task<Watch?, Never>
    {
        Task {
            await write(AnswerJSON.failure(TenonError(kind, .notApplied, text)), id: id)
            return nil
        }
    }

    private func open(_ request: JSONWatch, id: JSON) async -> Watch? {
        do throws(TenonError) {
            let watch = try await request.start(on: client.keyspace(request.keyspace))
            await write(WatchMessage(.start, at: watch.start).json, id: id)
            return watch
        } catch {
            await finish(id, with: AnswerJSON.failure(error))
            return nil
        }
    }

    private func follow(_ watch: Watch, _ limit: Int, id: JSON) async {
        var feed = WatchFeed(watch, limit: limit)
        do throws(TenonError) {
            while let message = try await feed.next() { await write(message.json, id: id) }
            await finish(id, with: feed.end.json)
        } catch {
            await finish(id, with: AnswerJSON.failure(error))
        }
    }

    private func finish(_ id: JSON, with line: JSON) async {
        tasks.withLock { $0[id] = nil }
        await write(line, id: id)
    }

    private func write(_ line: JSON, id: JSON) async {
        do { try await output.write(line, id: id) } catch { outputFailed(error) }
    }

    /// Notices a closed output even while no key changes.
    private func observeOutput() {
        guard !isObservingOutput.exchange(true, ordering: .relaxed) else { return }
        DispatchQueue(label: "tenon.output-end").async { [outputFailed] in
            // Without requested events, `poll` returns only for an error or a hang-up.
            var output = pollfd(fd: STDOUT_FILENO, events: 0, revents: 0)
            while unsafe poll(&output, 1, -1) < 0 { guard errno == EINTR else { return } }
            outputFailed(.closed)
        }
    }
}
