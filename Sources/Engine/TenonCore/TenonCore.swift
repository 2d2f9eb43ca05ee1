// ## Purpose
//
// TenonCore defines the values that all modules share: identifiers, bytes, commands, log entries,
// versions and times. The module also defines `FileSystem`, through which the engine uses disks. It
// contains formats and small calculations, but no protocol and no state of a node.
//
// ## Inputs
//
// - Bytes from sockets, logs and tables, which `ByteReader` decodes.
// - Implementations of `FileSystem` and `Clock`: real ones from TenonServer, and simulated files
//   from TenonSimulator.
//
// ## Outputs
//
// - Decoded values, or a `DecodingError`.
// - Encoded bytes for the wire and the disk.
//
// A write passes through these types:
//
//     client           Operation, Session ─▶ Command ─▶ bytes
//                                                         │  request
//     leader                                              ▼
//                      Entry ◀─ payload ◀─ CommandBatchBuilder
//                        │
//                        │  log and replication
//                        ▼
//     every replica    CommandBatch ─▶ Command ─▶ Outcome
//
// ## Invariants
//
// 1. A decoder checks each length and count before it reserves memory. After an error, the caller
//    uses no part of the message.
// 2. All integers are little-endian, and digests are equal on every machine.
// 3. The number of a command kind, an entry kind or an outcome never gets another meaning.
// 4. By Rule S1, the versions that `HybridClock` assigns always increase.
// 5. An entry names the cluster version by which all replicas apply the entry. An entry closes at
//    1 MiB or 4,096 commands, and a larger command gets an entry of its own (Rule S6).
// 6. A release build has no planted faults, unless it has the package trait `PlantedFaults`.
//
// ## Where to read first
//
// - `Identifiers.swift`: the numbers by which Tenon names nodes, tablets, replicas and terms.
// - `Command.swift`: the operations of a write, and the session that makes a retry safe.
// - `CommandBatch.swift`: the payload of a log entry with client writes.
// - `Timestamp.swift`: versions, and the clock that assigns them.
// - `ByteReader.swift`: the decoder that all formats use.
// - `PlantedFault.swift`: the rules that tests can break on purpose, each in a sentence.
