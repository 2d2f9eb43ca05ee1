import ArgumentParser
import TenonClient
import TenonCore
import TenonText
import TenonRequests

struct Pipe: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Answer JSON requests from standard input, for scripts in any language.",
        discussion: """
            Each line holds one request, and each request gets one line with its answer and its \
            id. Requests run concurrently. A request with "wait":true starts after all earlier \
            requests. Docs/Reference/JSON.md lists the operations.

            EXAMPLE
              printf '%s\\n' '{"id":1,"op":"put","key":"a","value":"1"}' \\
                '{"id":2,"op":"get","key":"a","wait":true}' | tenon pipe
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var place: LocalityOption
    @Option(help: "The largest number of requests in flight.")
    var inFlight = 1_024

    func validate() throws {
        guard (1...10_000).contains(inFlight) else {
            throw ValidationError("--in-flight must be from 1 to 10000.")
        }
    }

    func run() async throws {
        try await connection.withClient(locality: place.text) { client in
            let output = OutputStream()
            try await answerAll(client, output)
            try await output.flush()
        }
    }

    private func answerAll(_ client: TenonClient, _ output: OutputStream) async throws {
        var lines = try InputLines(path: "-")
        try await withThrowingTaskGroup(of: Void.self) { group in
            var running = 0
            while let line = try await lines.next() {
                guard !line.allSatisfy({ $0 == 0x20 || $0 == 0x09 || $0 == 0x0D }) else { continue }
                let parsed = Pipe.parse(line)
                // A request with `"wait":true` starts when no other request is running.
                let bound =
                    if case .success(let request) = parsed, request.isToWait { 1 } else {
                        inFlight
                    }
                while running >= bound {
                    try await group.next()
                    running -= 1
                }
                running += 1
                group.addTask { try await Pipe.answer(parsed, client, output) }
            }
            try await group.waitForAll()
        }
    }

    /// Returns the request in a line. If the line is invalid, returns the reason instead.
    private static func parse(_ line: ArraySlice<UInt8>) -> Result<JSONRequest, InvalidLine> {
        var id: JSON?
        do {
            let json = try JSONParser.parse(line)
            id = json["id"]
            return .success(try JSONRequest(json))
        } catch {
            return .failure(InvalidLine(id: id, message: "\(error)"))
        }
    }

    private static func answer(
        _ parsed: Result<JSONRequest, InvalidLine>, _ client: TenonClient, _ output: OutputStream
    ) async throws(OutputFailure) {
        let id: JSON?
        let answer: JSON
        switch parsed {
        case .success(let request):
            id = request.id
            answer = await request.answer(client)
        case .failure(let line):
            id = line.id
            answer = AnswerJSON.failure(TenonError(.invalid, .notApplied, line.message))
        }
        try await output.write(JSONRequest.echoing(id, in: answer).bytes + [UInt8(ascii: "\n")])
    }
}

/// The error of an invalid line, with the `id` of the request if the line is valid JSON.
private struct InvalidLine: Error {
    let id: JSON?
    let message: String
}
