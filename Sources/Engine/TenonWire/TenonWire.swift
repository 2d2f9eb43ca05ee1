// ## Purpose
//
// TenonWire defines the frames and messages between clients and nodes, and the handshake between
// nodes. The module also defines the records of the directory, which tablet 1 stores.
// It encodes and decodes values, but opens no connections.
//
// ## Inputs
//
// - Bytes from a socket, which `FrameDecoder` cuts into frames.
// - Requests of the client library, and answers of a node.
//
// ## Outputs
//
// - Frames as bytes for a socket.
// - Decoded requests, answers and records, or an error that ends the connection.
//
// A client and a node exchange these frames:
//
//     client                                         node
//       │ ─── Preface.client, ClientHello ───────────▶ │
//       │ ◀─────────────────────────── ServerWelcome ─ │
//       │ ─── Request, id 7 ─────────────────────────▶ │
//       │ ◀──────────────────────────── Answer, id 7 ─ │
//
// Two nodes exchange these frames:
//
//     node that connects                             peer
//       │ ─── Preface.peer, PeerHello ───────────────▶ │
//       │ ◀─────────────────────────────── PeerHello ─ │
//       │ ─── peerMessages or peerBulk ──────────────▶ │
//
// TenonPeerWire defines the content of `peerMessages` and `peerBulk`.
//
// ## Invariants
//
// 1. Each frame has a checksum. The receiver closes the connection after an invalid frame.
// 2. The body of a frame has at most `Limits.frameBytesMax` bytes (16 MiB).
// 3. Nodes refuse a read or a write if its epoch or its tablet generation differs from their own
//    (Rule C10).
// 4. An answer to a read or a write names the tablet and the version (Rule S7).
// 5. A changed message needs a new protocol version (`ProtocolRange.current`).
// 6. The tablets of a keyspace cover all keys without gaps or overlaps.
// 7. The log of a tablet decides its members and key range. `TabletDescriptor` is a copy (Rule C5).
//
// ## Where to read first
//
// - `Frame.swift`: the layout that all messages share.
// - `Request.swift`: every request that a client can send.
// - `Answer.swift`: every answer of a node.
// - `RequestBatch.swift`: gets or puts that share a frame.
// - `Refusal.swift`: the reasons of a refusal, and the right reaction to each.
// - `DirectoryRecords.swift`: the records of nodes, keyspaces and tablets.
