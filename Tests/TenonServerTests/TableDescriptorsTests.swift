import Foundation
import Synchronization
import TenonCore
import Testing

@testable import TenonServer

/// Many tables share few descriptors.
final class TableDescriptorsTests {
    private let files = PosixFileSystem(ballast: nil, tableDescriptors: 4)
    private let folder = "/tmp/tenon-tables-\(UUID().uuidString)"
    private var tables: [any File] = []

    init() throws {
        for number in 0..<40 as Range<UInt8> {
            try files.createDirectory("\(folder)/\(number / 10)")
            let path = "\(folder)/\(number / 10)/\(number).table"
            try files.open(path, .create).write([number], at: 0)
            tables.append(try files.open(path, .read))
        }
    }

    deinit {
        tables = []
        try? files.removeTree(folder)
    }

    /// The number of descriptors that read a file of the folder.
    private func descriptors() throws -> Int {
        try FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd").count { name in
            let target = try? FileManager.default.destinationOfSymbolicLink(
                atPath: "/proc/self/fd/\(name)")
            let flags = fcntl(Int32(name) ?? -1, F_GETFL) & O_ACCMODE
            return target?.hasPrefix(folder) == true && flags == O_RDONLY
        }
    }

    private func content() throws -> [UInt8] { try tables.flatMap { try $0.read(at: 0, count: 9) } }

    @Test func `all tables can be read within the bound`() throws {
        #expect(try content() + content() == Array(0..<40) + Array(0..<40))
        #expect(try descriptors() == 4)
        tables = []
        #expect(try descriptors() == 0)
    }

    @Test func `a table can be read after it has lost its name`() throws {
        try files.remove("\(folder)/0/1.table")
        try files.open("\(folder)/0/1.table", .create).write([99], at: 0)
        try files.removeTree("\(folder)/1")
        try files.rename("\(folder)/2", to: "\(folder)/damaged")
        #expect(try content() + content() == Array(0..<40) + Array(0..<40))
    }

    @Test func `a read waits for a free descriptor`() throws {
        let refusals = Atomic(0)
        let descriptors = TableDescriptors(countMax: 1) { path throws(FileError) in
            guard refusals.add(1, ordering: .relaxed).newValue % 6 == 0 else {
                throw FileError(.noDescriptor, call: "open", path: path)
            }
            return try PosixFileSystem().open(path, .readWrite)
        }
        let (first, second) = (
            try descriptors.open("\(folder)/0/1.table"), try descriptors.open("\(folder)/0/2.table")
        )
        #expect(try first.read(at: 0, count: 1) + second.read(at: 0, count: 1) == [1, 2])
    }
}
