extension Array where Element: Sendable {
    /// Transforms up to `width` elements at the same time. Returns the results in their order.
    package func map<Result: Sendable>(
        width: Int, _ transform: @escaping @Sendable (Element) async throws -> Result
    ) async throws -> [Result] {
        try await withThrowingTaskGroup(of: (Int, Result).self) { group in
            var results = [Result?](repeating: nil, count: count)
            for (place, element) in enumerated() {
                if place >= width, let (done, result) = try await group.next() {
                    results[done] = result
                }
                group.addTask { (place, try await transform(element)) }
            }
            for try await (done, result) in group { results[done] = result }
            return results.compactMap(\.self)
        }
    }

    /// Runs a call for each element like ``map(width:_:)``. The first error cancels the other calls.
    func mapCalls<Result: Sendable>(
        width: Int, _ call: @escaping @Sendable (Element) async throws(TenonError) -> Result
    ) async throws(TenonError) -> [Result] {
        if count == 1 { return [try await call(self[0])] }
        do {
            return try await map(width: width, call)
        } catch {
            throw error as? TenonError ?? .cancellation
        }
    }
}
