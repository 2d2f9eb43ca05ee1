package import TenonClient
package import TenonWire

extension TenonClient {
    /// Asks all `nodes` at the same time. Returns their answers in the order of the nodes.
    package func askEach<Answer: Sendable>(
        _ nodes: [Directory.Node],
        _ ask: @escaping @Sendable (Directory.Node) async throws(TenonError) -> Answer
    ) async -> [Result<Answer, TenonError>] {
        await withTaskGroup(of: (Int, Result<Answer, TenonError>).self) { group in
            for (place, node) in nodes.enumerated() {
                group.addTask {
                    do throws(TenonError) {
                        return (place, .success(try await ask(node)))
                    } catch {
                        return (place, .failure(error))
                    }
                }
            }
            var answers: [(place: Int, result: Result<Answer, TenonError>)] = []
            for await (place, result) in group { answers.append((place, result)) }
            return answers.sorted { $0.place < $1.place }.map(\.result)
        }
    }
}

extension Array {
    /// Throws the denial of a node if no node has answered. A list of silent nodes would hide that
    /// the client lacks a right.
    package func requireAnyRight<Answer>() throws(TenonError)
    where Element == Result<Answer, TenonError> {
        var denial: TenonError?
        for answer in self {
            guard case .failure(let error) = answer else { return }
            if error.kind == .denied { denial = error }
        }
        if let denial { throw denial }
    }
}
