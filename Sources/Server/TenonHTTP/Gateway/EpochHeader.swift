import NIOHTTP1
import TenonCore
import TenonWire

/// The header by which programs follow the newest epoch (Rule C14).
///
/// Each answer names the epoch of its node. A request names the newest epoch that its client knows.
enum EpochHeader {
    static let name = "Tenon-Epoch"

    /// Refuses a request whose client knows that a recovery has ended the epoch of this node.
    ///
    /// - Parameter own: the epoch of this node; nil while the node reads its data folder.
    static func check(_ headers: HTTPHeaders, against own: Epoch?) throws(Response) {
        for text in headers[name] {
            guard let known = UInt64(text).map({ Epoch($0) }) else {
                throw .malformed("the header \(name) needs the number from an earlier answer")
            }
            try check(known, against: own)
        }
    }

    /// Refuses a request whose client knows a newer epoch than `own`, or has missed a promotion.
    static func check(_ known: Epoch, against own: Epoch?) throws(Response) {
        guard let own else { throw .starting }
        guard known <= own else {
            throw Response(
                .serviceUnavailable, error: "unavailable",
                "a recovery or a promotion has ended epoch \(own) of this node: ask a node of "
                    + "epoch \(known)")
        }
        // The request may repeat a write that the old primary has run (Rule B10).
        guard Pairing.term(in: own) <= max(Pairing.term(in: known), 1) else {
            throw Response(
                .serviceUnavailable, error: "unavailable",
                "this cluster was promoted to epoch \(own): name it in \(name), but repeat no write "
                    + "with an unknown outcome")
        }
    }
}
