internal import TenonCore
internal import TenonWire

extension SimulatedCluster {
    /// Sends a batch on a new connection, without the routes and retries of a client. The
    /// connection ends after the timeout of the header.
    ///
    /// - Parameters:
    ///   - bodies: only gets, only puts, or only transactions and prepares.
    ///   - receive: gets the place of a request in the batch, and its answer.
    func send(
        batch bodies: [RequestBody], _ header: RequestHeader, to process: SimulatedProcess,
        receive: @escaping (Int, Answer) -> Void
    ) {
        var builder = RequestBatchBuilder(.gets, header: header)
        for (place, body) in bodies.enumerated() {
            let payload: Bytes
            switch body {
            case .get(let key, _, _): payload = key
            case .write(let command):
                payload = command
                builder.kind = RequestKind(body) == .txn ? .transactions : .puts
            default: preconditionFailure("\(body) fits into no batch")
            }
            let id = RequestID(UInt64(place) + 1)
            builder.append(id, timeoutMilliseconds: header.timeoutMilliseconds) { $0.raw(payload) }
        }
        var writer = ByteWriter()
        builder.finish(into: &writer, isAlwaysBatch: true)
        let link = ClientLink(self, process) { frame in
            for (id, answer) in Self.answers(in: frame) { receive(Int(id.rawValue) - 1, answer) }
        } closed: {
        }
        link.sendToNode(writer.take())
        schedule(after: .milliseconds(Int(header.timeoutMilliseconds))) { link.reset() }
    }

    private static func answers(in frame: Frame) -> [(id: RequestID, answer: Answer)] {
        decoded("an answer") {
            if frame.kind == .answer { return [(frame.id, try Answer(from: frame.body))] }
            guard frame.kind == .answerBatch else { return [] }
            var batch = try AnswerBatch(from: frame.body)
            var answers: [(id: RequestID, answer: Answer)] = []
            while !batch.isAtEnd { answers.append(try batch.next()) }
            return answers
        }
    }
}
