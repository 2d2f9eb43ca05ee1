import ArgumentParser
import TenonClient
import TenonTerminal
import TenonText
import TenonRequests

struct Pipe: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "pipe",
        abstract: "Answer JSON requests from standard input, for scripts in any language.",
        discussion: """
            Each line holds one request, and each request gets one line with its answer and its \
            id. Requests run concurrently. A request with "wait":true starts after all earlier \
            requests. Docs/Reference/JSON.md lists the operations.

            A watch prints further lines with its id, also after the end of the input. It ends at \
            its "limit", by the operation unwatch, or when the output is closed.

            EXAMPLES
              echo '{"id":1,"op":"watch","prefix":"order/"}' | tenon pipe
              printf '%s\\n' '{"id":1,"op":"put","key":"a","value":"1"}' \\
                '{"id":2,"op":"get","key":"a","wait":true}' | tenon pipe
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var place: LocalityOption
    @Option(help: "The largest number of requests in flight.")
    var inFlight = 1_024

    func validate() throws {
        try require((1...10_000).contains(inFlight), "--in-flight must be from 1 to 10000.")
    }

    func run() async throws {
        try await connection.withClient(locality: place.text) { client in
            let output = OutputStream()
            // No read of the input can be cancelled, so a watch ends the command through `ending`.
            let (end, ending) = AsyncThrowingStream.makeStream(of: Void.self)
            let watches = PipeWatches(client, output) { ending.finish(throwing: $0) }
            // On one thread, the requests that follow a group of answers also leave together.
            Task(executorPreference: client.taskExecutor) {
                do {
                    try await answerAll(client, output, watches) { ending.finish(throwing: $0) }
                    await watches.waitForAll()
                    try await output.flush()
                    ending.finish()
                } catch {
                    ending.finish(throwing: error)
                }
            }
            do {
                for try await _ in end {}
            } catch is Interruption {
                throw Exit.unknown.reporting(
                    "the output is closed or full, so only some requests have run: read all "
                        + "answers, or send them to /dev/null")
            } catch OutputFailure.failed(let reason) {
                throw Exit.unknown.reporting(
                    "cannot write to standard output: \(reason); the requests may have run")
            }
        }
    }

    /// - Parameter outputFailed: must end the command.
    private func answerAll(
        _ client: TenonClient, _ output: OutputStream, _ watches: PipeWatches,
        outputFailed: @escaping @Sendable (any Error) -> Void
    ) async throws {
        var lines = try InputLines(path: "-")
        let workers = PipeWorkers(on: client.taskExecutor)
        func start(_ id: JSON?, answer: @escaping @Sendable () async -> JSON) {
            workers.start {
                do {
                    try await output.write(answer(), id: id)
                } catch {
                    outputFailed(Interruption())
                }
            }
        }
        while let (id, request) = try await nextRequest(in: &lines) {
            // A request with `"wait":true` starts when no other request is running.
            await workers.waitForFewer(than: request.isToWait ? 1 : inFlight)
            switch request {
            case .call(let call): start(id) { await call.answer(client) }
            case .watch(let watch, let name):
                let opening = watches.start(watch, id: name)
                workers.start { _ = await opening.value }
            case .unwatch(let unwatch):
                let watch = watches.cancel(unwatch.watch)
                start(id) {
                    await watch?.value
                    return ["ok": true, "found": .bool(watch != nil)]
                }
            case .refused(let error): start(id) { AnswerJSON.failure(error) }
            }
        }
        await workers.finish()
    }

    /// Returns the request in the next line; nil at the end of the input.
    private func nextRequest(in lines: inout InputLines) async throws -> (id: JSON?, Request)? {
        do {
            return try await lines.nextText().map {
                Request.parse($0, timeout: connection.timeout?.duration)
            }
        } catch {
            guard lines.isInLongLine else { throw error }
            let message = "\(error): send several smaller requests"
            return (nil, .refused(TenonError(.tooLarge, .notApplied, message)))
        }
    }

    /// An answer cannot be written, so the remaining requests do not run.
    private struct Interruption: Error {}

    /// The content of a line.
    private enum Request {
        case call(PipeCall)
        case watch(JSONWatch, id: JSON)
        case unwatch(JSONUnwatch)
        case refused(TenonError)

        /// Returns the request in a line, and its `id` if the line is valid JSON.
        static func parse(_ line: ArraySlice<UInt8>, timeout: Duration?) -> (id: JSON?, Request) {
            var id: JSON?
            do {
                let json = try JSONParser.parse(line)
                id = json["id"]
                switch json["op"] {
                case .string("watch"):
                    guard let id else { throw InputError("a watch needs an \"id\" for its lines") }
                    return (id, .watch(try JSONWatch(json, defaultTimeout: timeout), id: id))
                case .string("unwatch"): return (id, .unwatch(try JSONUnwatch(json)))
                default: return (id, .call(try PipeCall(json, defaultTimeout: timeout)))
                }
            } catch {
                return (id, .refused(TenonError(.invalid, .notApplied, "\(error)")))
            }
        }

        var isToWait: Bool {
            switch self {
            case .call(let request): request.isToWait
            case .watch(let request, _): request.isToWait
            case .unwatch(let request): request.isToWait
            case .refused: false
            }
        }
    }
}

extension OutputStream {
    /// Writes a line of `tenon pipe`.
    func write(_ answer: JSON, id: JSON?) async throws(OutputFailure) {
        try await write(JSONRequest.echoing(id, in: answer).bytes + [UInt8(ascii: "\n")])
    }
}
