package import TenonCore
internal import TenonDispatch

extension TenonClient {
    /// Returns the leader and the keys of the tablet that holds `key`; nil if either is unknown.
    /// Only the client's event loop may call this.
    package func leader(of key: Bytes, inKeyspace name: String) -> (
        node: NodeID, keys: KeyInterval
    )? {
        loop.routes.leader(of: key, inKeyspace: name)
    }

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
