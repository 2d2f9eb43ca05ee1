import TenonCore
import TenonWire

/// The treatment of values whose TTL has ended between the restored version and the restore.
package enum ExpiryPolicy: Sendable {
    /// The restore does not begin if there is such a value.
    case refuse
    /// The restore leaves them out.
    case skip
    /// All values are restored without their TTLs.
    case removeLifetimes
}

extension RestorePlan {
    /// Whether the TTL of a restored value ends after `start`, and at `end` at the latest.
    /// The rows of a gateway do not count: only its roster has TTLs, and it writes that again.
    func hasValue(endingAfter start: WallTime, through end: WallTime, in target: any BackupTarget)
        async throws -> Bool
    {
        func isInside(_ due: Timestamp) -> Bool { due.wallTime > start && due.wallTime <= end }
        // The notes are small, but also have the TTLs of replaced values.
        guard try await hasNote(in: target, where: isInside) else { return false }
        let reader = StateReader(self, in: target)
        var (hasExpiredRow, hasGateway) = (false, false)
        while let record = try await reader.next() {
            if record.key == GatewayMark.ownerKey { hasGateway = true }
            guard record.due.map(isInside) == true else { continue }
            // All rows of a gateway begin with the same byte.
            guard record.key.starts(with: GatewayMark.ownerKey[0..<1]) else { return true }
            hasExpiredRow = true
        }
        return hasExpiredRow && !hasGateway
    }

    private func hasNote(in target: any BackupTarget, where isWanted: (Timestamp) -> Bool)
        async throws -> Bool
    {
        for (_, part) in parts {
            for files in part.notes {
                let reader = RunReader(
                    files, keys: part.keys, readBytes: StoredFile.bytesMax, in: target)
                repeat {
                    try await reader.advance()
                    if case .expiry(let due) = reader.current?.content, isWanted(due) {
                        return true
                    }
                } while reader.current != nil
            }
        }
        return false
    }
}

extension WallTime {
    /// Returns the valid TTL that comes closest to ending at this time.
    func lifetime(from now: WallTime) -> TimeSpan {
        let left = max(milliseconds, now.milliseconds + 1) - now.milliseconds
        return .milliseconds(Int(min(left, UInt64(Limits.lifetimeMax.wholeMilliseconds))))
    }
}
