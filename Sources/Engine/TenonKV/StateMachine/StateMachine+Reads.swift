package import TenonCore
package import TenonStore

/// The answer to a `get`: the value, and the version of the read (Rule S7).
package struct ReadAnswer: Hashable, Sendable {
    /// Nil if the key has no value.
    package var value: StoredValue?
    package var at: Timestamp

    package init(value: StoredValue?, at: Timestamp) {
        self.value = value
        self.at = at
    }
}

/// The answer to a `getMany`: the values of the first keys in their order, all at one version. If
/// keys are left over, the client asks for them again at this version.
package struct ReadManyAnswer: Hashable, Sendable {
    package var values: [StoredValue?]
    package var at: Timestamp
}

extension StateMachine {
    /// Returns the value of `key` at `version`; nil reads the newest version.
    package func get(
        _ key: Bytes, at version: Timestamp?, blocks: PinnedBlocks
    ) -> StoreRead<Result<ReadAnswer, ReadError>> {
        guard bounds.contains(key) else { return .ready(.failure(.outsideTablet)) }
        switch point(of: version, floor: readFloor(of: [key])) {
        case .failure(let error): return .ready(.failure(error))
        case .success(let point):
            switch store.get(.user(key), at: point.time, blocks: blocks) {
            case .needs(let read): return .needs(read)
            case .ready(let found):
                return .ready(.success(ReadAnswer(value: found, at: point.shown)))
            }
        }
    }

    /// Appends `id` and the newest value of `key`, as the answer to a batch has them. Returns false,
    /// and appends nothing, if the read needs the disk or fails.
    package func encodeNewest(
        _ key: Bytes, for id: RequestID, blocks: PinnedBlocks, to writer: inout ByteWriter
    ) -> Bool {
        guard bounds.contains(key) else { return false }
        let (store, key) = (store, StoreKey.user(key))
        if let entry = store.newestUnflushed(key) {
            writer.identifier(id)
            entry.encode(to: &writer)
            return true
        }
        var search = TableSearch()
        guard case .ready(let found) = store.newestInTables(key, &search, blocks: blocks) else {
            return false
        }
        writer.identifier(id)
        let value = found.flatMap { found in
            found.bytes.map { StoredValue(bytes: $0, version: found.version) }
        }
        value.encode(to: &writer)
        return true
    }

    /// Returns the values of several keys at one version: as many as fit into `answerBytesMax`, but
    /// at least one. If blocks are missing, returns the blocks of several keys together, up to the
    /// same bound.
    package func getMany(
        _ keys: [Bytes], at version: Timestamp?, blocks: PinnedBlocks
    ) -> StoreRead<Result<ReadManyAnswer, ReadError>> {
        precondition(
            keys.count <= Limits.getManyKeysMax,
            "\(keys.count) keys in a getMany, at most \(Limits.getManyKeysMax)")
        guard keys.allSatisfy({ bounds.contains($0) }) else {
            return .ready(.failure(.outsideTablet))
        }
        switch point(of: version, floor: readFloor(of: keys)) {
        case .failure(let error): return .ready(.failure(error))
        case .success(let point): return readMany(keys, point, blocks)
        }
    }

    private func readMany(
        _ keys: [Bytes], _ point: ReadVersion, _ blocks: PinnedBlocks
    ) -> StoreRead<Result<ReadManyAnswer, ReadError>> {
        var answer = ReadManyAnswer(values: [], at: point.shown)
        answer.values.reserveCapacity(keys.count)
        var missing: BlockRead?
        var bytes = 0
        // Deleted values and the neighbours of a key pin blocks, but add nothing to the answer.
        var isOverPinned: Bool { blocks.bytes > store.configuration.scanPinnedBytesMax }
        for key in keys {
            switch store.get(.user(key), at: point.time, blocks: blocks) {
            case .needs(let read):
                if isOverPinned, missing == nil, !answer.values.isEmpty {
                    return .ready(.success(answer))
                }
                bytes += read.bytes
                if missing == nil { missing = read } else { missing?.merge(read) }
            case .ready(let found):
                bytes += found?.bytes.count ?? 0
                guard bytes <= configuration.answerBytesMax || answer.values.isEmpty else { break }
                answer.values.append(found)
            }
            if bytes > configuration.answerBytesMax || missing != nil && isOverPinned { break }
        }
        return missing.map { .needs($0) } ?? .ready(.success(answer))
    }

    // MARK: the version of a read

    /// The version of a read: `time` for the store, and `shown` for the answer.
    struct ReadVersion {
        var time: Timestamp
        var shown: Timestamp
    }

    /// Returns the version of a read, or the reason to refuse the read (Rules S4, S8).
    func point(of version: Timestamp?, floor: @autoclosure () -> Timestamp) -> Result<
        ReadVersion, ReadError
    > {
        guard let version else {
            // No applied write is above the last version, so the newest values are the values at
            // that version.
            return .success(ReadVersion(time: .newest, shown: lastVersion))
        }
        guard version >= floor() else {
            reached(.historyGone)
            return .failure(.historyGone(floor: floor()))
        }
        guard version <= lastVersion else { return .failure(.ahead(last: lastVersion)) }
        // Behind a seam, a lower version is allowed if no key has changed since (Rule M5).
        return .success(ReadVersion(time: max(version, readFloor), shown: version))
    }

    private func readFloor(of keys: [Bytes]) -> Timestamp {
        guard !merge.seams.all.isEmpty, let first = keys.min(), let last = keys.max() else {
            return readFloor
        }
        return readFloor(in: KeyInterval(lower: first, upper: Bytes(last.array + [0])))
    }

    /// The version below which reads are refused. During the replay after a restart, the store's
    /// floor can be higher: its files were merged at a floor whose command is applied again only
    /// later.
    package var readFloor: Timestamp { max(historyFloor, store.historyFloor) }
}
