import TenonCore
package import TenonText

extension TabletVerification: EncodableAsFields {
    package var fields: JSONFields {
        func text(_ digest: UInt64?) -> String? { digest.map { hexadecimal($0, digits: 16) } }
        let replicas: [JSONFields] = replicas.map {
            ["node": $0.node, "digest": text($0.digest), "problem": $0.problem]
        }
        return [
            "tablet": tablet.rawValue, "version": "\(version)", "scanned": text(scanned),
            "items": items, "equal": holds, "replicas": replicas,
        ]
    }

    /// The rows of the text table: first the scan, then each replica.
    fileprivate var rows: [[String]] {
        let scan = [
            "\(tablet)", "scan", "\(version)", scanned.map { hexadecimal($0, digits: 16) } ?? "-",
            "\(items)", scanned == nil ? "no right to scan" : "",
        ]
        return [scan]
            + replicas.map { replica in
                [
                    "\(tablet)", replica.node, "\(version)",
                    replica.digest.map { hexadecimal($0, digits: 16) } ?? "-", "",
                    fault(of: replica) ?? "equal",
                ]
            }
    }
}

extension [TabletVerification] {
    /// A table of all digests, the faults, and the verdict.
    package var text: String {
        let rows = flatMap(\.rows)
        let verdict =
            allSatisfy(\.holds)
            ? "all replicas have the same data" : "NOT VERIFIED: see the rows that are not equal"
        return TextTable(
            header: ["tablet", "who", "version", "content digest", "items", "verdict"], rows: rows
        ).description + "\n" + (faults + [verdict]).joined(separator: "\n")
    }

    /// A line for each node and kind of fault. The table can have thousands of rows.
    var faults: [String] {
        var found: [String: [TabletID]] = [:]
        for tablet in self {
            for replica in tablet.replicas {
                guard let kind = tablet.fault(of: replica)?.prefix(while: { $0 != ":" }) else {
                    continue
                }
                found["\(replica.node): \(kind)", default: []].append(tablet.tablet)
            }
        }
        return found.sorted { $0.key < $1.key }.map { fault, tablets in
            let more = tablets.count > 1 ? " and \(tablets.count - 1) more" : ""
            return TerminalText.field("\(fault) (tablet \(tablets[0])\(more))")
        }
    }
}
