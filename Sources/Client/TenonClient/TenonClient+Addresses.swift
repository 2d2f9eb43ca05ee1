package import TenonCore

extension TenonClient {
    /// Returns the node that proves its certificate at an address; nil if none does so in time.
    package func node(at address: String) async -> NodeID? {
        guard let endpoint = try? Endpoint(address),
            let probe = try? TenonClient(endpoints: [endpoint], configuration: configuration)
        else { return nil }
        _ = try? await probe.describe()
        let node = await probe.loop.nodeAtFirstEndpoint()
        await probe.shutdown()
        return node
    }
}
