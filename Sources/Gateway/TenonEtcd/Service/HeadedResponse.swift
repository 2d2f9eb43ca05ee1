import SwiftProtobuf
import TenonCore
package import TenonEtcdMessages

/// An answer that names the revision and the gateway.
protocol HeadedResponse: Message {
    var header: EtcdResponseHeader { get set }
}

extension EtcdRangeResponse: HeadedResponse {}
extension EtcdPutResponse: HeadedResponse {}
extension EtcdDeleteRangeResponse: HeadedResponse {}
extension EtcdTxnResponse: HeadedResponse {}
extension EtcdCompactionResponse: HeadedResponse {}
extension EtcdLeaseGrantResponse: HeadedResponse {}
extension EtcdLeaseRevokeResponse: HeadedResponse {}
extension EtcdLeaseKeepAliveResponse: HeadedResponse {}
extension EtcdLeaseTimeToLiveResponse: HeadedResponse {}
extension EtcdLeaseLeasesResponse: HeadedResponse {}
extension EtcdStatusResponse: HeadedResponse {}
extension EtcdMemberListResponse: HeadedResponse {}
extension EtcdAlarmResponse: HeadedResponse {}
extension EtcdDefragmentResponse: HeadedResponse {}

extension HeadRow {
    /// Returns the header of an answer at the current revision.
    func header(of member: UInt64) -> EtcdResponseHeader {
        var header = EtcdResponseHeader()
        (header.clusterID, header.memberID) = (clusterID, member)
        (header.revision, header.raftTerm) = (revision, UInt64(clamping: term))
        return header
    }

    /// Returns the answer to `Status`. The revision stands in for the indexes of Raft.
    func status(of member: UInt64) -> EtcdStatusResponse {
        var status = EtcdStatusResponse()
        (status.version, status.leader) = (EtcdService.version, member)
        (status.dbSize, status.dbSizeInUse) = (liveBytes, liveBytes)
        status.raftTerm = UInt64(clamping: term)
        status.raftIndex = UInt64(clamping: revision)
        status.raftAppliedIndex = status.raftIndex
        return status
    }
}

extension EtcdService {
    /// Answers `Status` for the gateway that advertises `address`, or else for the active one.
    /// A relay cannot change an answer, so every gateway would otherwise seem to lead.
    package func status(ofGatewayAt address: String, _ permit: Permit) async throws
        -> EtcdStatusResponse
    {
        var status: EtcdStatusResponse = try await InnerCall([.status], to: self, permit).next()
        // Clients of etcd 3.4 send a whole URL.
        let end = "//\(address.split(separator: "/").last ?? "")"
        if let url = members.withLock({ $0.first { $0.hasSuffix(end) } }) {
            status.header.memberID = EtcdMember(url: url).id
        }
        return status
    }
}

extension EtcdMember {
    /// Describes a gateway. Its number is a hash of its URL, and so survives a restart.
    init(url: String) {
        self.init()
        id = url.utf8.reduce(0) { hash, byte in
            var generator = SeededGenerator(seed: hash ^ UInt64(byte))
            return generator.next()
        }
        name = String(url.split(separator: "/").last ?? "")
        // Gateways relay to each other through the address for clients.
        (clientUrls, peerUrls) = ([url], [url])
    }
}
