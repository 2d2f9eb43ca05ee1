// A program that an exported `Operation`, typed errors, or a missing `to: nil` would break.
import Foundation
import TenonClient

let jobs: [Operation] = [BlockOperation()]

try await withTenonClient(endpoints: [CommandLine.arguments[1]]) { tenon in
    let keys = tenon.keyspace("default")
    try await keys.transaction(then: [.deleteRange(from: "job", to: "joc"), .put("jobs", Data())])
    try await keys.transaction(then: [.deleteRange(from: Bytes([0xFF] as [UInt8]), to: nil)])
    try await keys.deleteRange(from: Bytes([0xFF] as [UInt8]), to: nil)
    do {
        try await keys.put(Bytes("jobs"), Bytes("\(jobs.count)"), if: .absent)
        preconditionFailure("the condition held")
    } catch let error as TenonError where error.kind == .conditionFailed {
        precondition(error.current?.text == "")
    }
}
