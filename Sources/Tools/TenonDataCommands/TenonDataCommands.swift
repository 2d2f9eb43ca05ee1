// # TenonDataCommands: the commands that work on each record
//
// ## Purpose
//
// These commands of `tenon` spend their time in loops over records, so a release optimises them.
// The other commands mostly wait for nodes, and stay unoptimised (`Package.swift`).
//
// ## Invariants
//
// - An export contains the data of all tablets at the same version (Rule S4).
// - Imports, exports and `pipe` use bounded memory, however many records there are.
//
// ## Where to read first
//
// - `Data/Put.swift`: a simple command.
// - `Transfer/Import.swift`: several batches in flight.

package import ArgumentParser

/// The commands of this module, in the order of the help.
package enum DataCommands {
    /// The commands for keys and ranges.
    package static let keys: [any ParsableCommand.Type] = [
        Put.self, Get.self, Delete.self, Add.self, ScanCommand.self, WatchCommand.self,
        HistoryCommand.self,
    ]
    /// The commands for files and streams.
    package static let streams: [any ParsableCommand.Type] = [Import.self, Export.self, Pipe.self]
    /// The load generator.
    package static let bench: any ParsableCommand.Type = Bench.self
}
