// A program for release 0.2.0-dev, which the names and the typed errors of 0.1 would break.
import Foundation
import TenonClient

let jobs: [Operation] = [BlockOperation()]

try await withTenonClient(endpoints: [CommandLine.arguments[1]]) { tenon in
    let keys = tenon.keyspace("default")
    try await keys.transaction(then: [.deleteRange(from: "job", to: "joc"), .put("jobs", Data())])
    do {
        try await keys.put(Bytes("jobs"), Bytes("\(jobs.count)"), if: .absent)
        preconditionFailure("the condition held")
    } catch let error as TenonError where error.kind == .conditionFailed {
        precondition(error.current?.text == "")
    }
}
