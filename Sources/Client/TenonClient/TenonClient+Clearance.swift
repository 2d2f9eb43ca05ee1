internal import TenonCore
internal import TenonDispatch
package import TenonWire

extension TenonClient {
    /// Requests the rights of a gateway's client from the node that leads the gateway's keyspace.
    package func clearance(of credential: Credential, in name: String, isLogin: Bool)
        async throws(TenonError) -> Clearance
    {
        let deadline = deadline(after: nil)
        let keyspace = keyspace(name)
        guard let tablet = try await keyspace.tablets(deadline).first else {
            throw keyspace.noTablet
        }
        let request = ClearanceRequest(keyspace: tablet.keyspace, credential, isLogin: isLogin)
        return try await perform(
            .ask(.security(.authorize(request))), .tablet(tablet.id), deadline: deadline
        ).value()
    }
}
