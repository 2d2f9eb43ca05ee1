// A program for release 0.1, with the spellings that later releases changed.
import TenonClient
import TenonCore

extension Bytes {
    static let carol: Bytes = "former/carol"
}

try await withTenonClient(endpoints: [CommandLine.arguments[1]]) { tenon in
    let keys = tenon.keyspace("default")
    try await keys.put(.carol, [0x31])
    let written: Stood<Version> = try await keys.write(.carol, .init("2"))
    let read: Stood = try await keys.read(.carol)
    precondition(read.value?.version == written.value && read.value?.bytes.utf8Text == "2")
    let many = try await keys.getMany([.carol, "former/nobody"])
    precondition(many == [read.value, nil])
    _ = try await keys.readMany([.carol])
    let page = try await keys.scanPage(ScanRange(prefix: .carol))
    precondition(page.items.map(\.key) == [.carol])

    let result = try await keys.transaction(
        if: [KeyCondition(key: .carol, condition: .value("2"))],
        then: [
            .get(key: .carol), .delete(key: .carol, condition: .present),
            .put(key: [0xFE, 1], value: "3", condition: .absent),
            .deleteRange(from: [0xFF], to: nil),
        ])
    precondition(result.results == [.value(read.value), .deleted(found: true), .written, .written])
    try await keys.deleteRange(from: [0xFE], to: nil)
    let (last, deleted) = (try await keys.get([0xFE, 1]), try await keys.delete(.carol))
    precondition(last == nil && !deleted.found)
}
