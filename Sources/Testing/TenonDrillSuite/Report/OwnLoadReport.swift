import TenonDrills
import TenonText

/// The report of a built-in drill with a load and a temporary cluster of its own.
package protocol OwnLoadReport: Encodable {
    /// The content of the report's page.
    var summary: DrillSummary { get }
}

extension BurstReport: OwnLoadReport {
    package var summary: DrillSummary {
        var page = DrillSummary(.burst, verdict, failures, seed: seed, control: negativeControl)
        (page.acknowledged, page.lost) = (acknowledged, lost)
        page.facts += [
            .init("Sustainable load", "\(sustainableRate) transactions/s"),
            .init("Burst", "\(reachedRate)/s for \(seconds) s, \(goodputRate)/s served"),
            .init("Latency, p99", "served \(servedP99Ms) ms, refused \(refusalP99Ms) ms"),
            .init("Quota", "\(quotaRate)/s; the tenant got \(tenantRate)/s"),
            .init("Elections", "\(elections)"),
            .init("Peak of memory", ByteSize.rounded(memoryPeakBytes)),
        ]
        return page
    }
}

extension HotRangeReport: OwnLoadReport {
    package var summary: DrillSummary {
        var page = DrillSummary(.hotRange, verdict, failures, seed: seed, control: negativeControl)
        (page.acknowledged, page.lost, page.stale) = (acknowledged, lost, stale)
        page.facts += [
            .init("Even load", evenAfterSeconds.map { "after \($0) s" } ?? "not reached"),
            .init("Load of the nodes", finalRates.map { "\($0)/s" }.joined(separator: ", ")),
            .init("Longest put", DrillSummary.text(seconds: longestPutSeconds)),
        ]
        return page
    }
}

extension EverythingReport: OwnLoadReport {
    package var summary: DrillSummary {
        var page = DrillSummary(
            .everything, verdict, failures, seed: seed, control: negativeControl)
        (page.acknowledged, page.lost, page.stale) = (acknowledged, lost, stale)
        page.checks = rounds.map {
            .init(
                name: "Seed \($0.seed)", passed: $0.failures.isEmpty,
                detail: "\($0.acknowledged) writes, \($0.wrongAnswers) wrong answers")
        }
        return page
    }
}

extension RestoreDrill.Report: OwnLoadReport {
    package var summary: DrillSummary {
        var page = DrillSummary(.restore, verdict, failures, seed: seed, control: negativeControl)
        (page.acknowledged, page.lost, page.rtoSeconds) = (acknowledged, lost, restoreSeconds)
        page.facts += [
            .init("Bad delete", deletedAt), .init("Restored to", restoredTo),
            .init("Data", ByteSize.rounded(UInt64(bytes))), .init("Digest before", digestBefore),
            .init("Digest after", digestAfter),
        ]
        page.notes += [
            "the RTO is the time of the restore, without the start of the new cluster",
            "RPO and lost writes count only the writes up to the chosen second",
        ]
        return page
    }
}
