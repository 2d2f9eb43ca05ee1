import TenonCore
import TenonWire
import Testing

@testable import TenonOperations

/// The report calls a node done only if its next start is safe (Rule K5).
@Suite struct EncryptionReportTests {
    /// Returns the report after a rewrap from key a to key b. `change` gets the status of n5.
    private func report(_ change: (inout NodeStatus) -> Void) -> EncryptionReport {
        let directory = Sample.directory()
        let nodes = directory.nodes.map { node in
            var status = Sample.status(of: node, in: directory)
            (status.encryption, status.masterKey) = (EncryptionStatus(), MasterKeyHealth())
            status.encryption?.ciphers = [Cipher.aes256GCM.name]
            status.encryption?.currentBytes = 1_000
            status.encryption?.masterKey = "master key b"
            if node.name == "n5" {
                change(&status)
            } else {
                status.masterKey?.replaced = ["master key a"]
            }
            return StatusReport.Node(node: node, status: status, problem: "")
        }
        return EncryptionReport(EncryptionPlan(cipher: .aes256GCM), nodes)
    }

    @Test func `a node that depends on a lost or old master key is not done`() {
        let reports = [
            "n5 could not start again": report { $0.masterKey?.canStart = false },
            "n5 needs --old-master-key": report { $0.masterKey?.needsOldKey = true },
            "n5 needs a replaced master key": report { $0.encryption?.masterKey = "master key a" },
        ]
        for (text, report) in reports {
            #expect(report.summary.hasSuffix(text) && report.unsettled.count == 1)
        }
    }

    @Test func `a node may have a master key of its own, or an older program`() {
        let own = report { $0.encryption?.masterKey = "master key c" }
        #expect(own.unsettled.isEmpty)
        #expect(report { $0.masterKey = nil }.unsettled.isEmpty)
    }

    @Test func `a master key that cannot wrap is an obstacle`() {
        #expect(report { $0.masterKey?.canWrap = false }.obstacles(to: .aes256GCM).count == 1)
    }

    @Test func `the log of a node without a key counts as plain`() {
        let keyless = report { ($0.encryption, $0.counters.logBytesReserved) = (nil, 3_999) }
        #expect(keyless.summary.contains("50 % encrypted"))
    }
}
