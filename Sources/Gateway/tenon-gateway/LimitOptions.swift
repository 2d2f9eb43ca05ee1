import ArgumentParser
import TenonCore
import TenonEtcd
import TenonText

/// The limits of the gateways, with which a migration also compares etcd.
struct LimitOptions: ParsableArguments {
    @Option(help: ArgumentHelp("The largest request that writes.", valueName: "size"))
    var maxRequestBytes = "\(RequestLimits().writeBytesMax)"

    @Option(help: ArgumentHelp("The most operations of a transaction.", valueName: "count"))
    var maxTxnOps = RequestLimits().operationsMax

    /// Checks the options.
    func parsed() throws -> RequestLimits {
        let (sizes, counts) = (RequestLimits.writeBytesRange, RequestLimits.operationsRange)
        guard let size = UInt64(maxRequestBytes) ?? ByteSize.bytes(of: maxRequestBytes),
            sizes.contains(Int(clamping: size))
        else {
            throw ValidationError(
                "Give --max-request-bytes a size of up to \(sizes.upperBound >> 20)MiB.")
        }
        guard counts.contains(maxTxnOps) else {
            throw ValidationError("Give --max-txn-ops a number from 1 to \(counts.upperBound).")
        }
        var limits = RequestLimits()
        (limits.writeBytesMax, limits.operationsMax) = (Int(size), maxTxnOps)
        return limits
    }
}
