import TenonCore
import TenonKeys
package import TenonWire

/// Encrypts all files of another target, except for the label (Rule B2).
///
/// A file is a list of ``SealedBox``es with 64 KiB of content each, so a part of the file can be
/// read. Each tag covers the file's name and the place of its box. The last box is never full,
/// which exposes a cut.
///
/// A file that fails these checks reads as empty. No valid file is empty, so it counts as damaged.
struct EncryptedTarget: BackupTarget {
    static let chunkBytes = 64 << 10
    static let boxBytes = chunkBytes + SealedBox.overheadBytes

    let base: any BackupTarget
    let keys: [KeyRecord]
    private let ids: Set<KeyID>
    private let keyring: OpenSSLKeyring
    private let warn: @Sendable (String) -> Void
    private let warned = Locked<Set<KeyID>>([])
    /// The files that have read as empty only because their key is missing.
    private let locked = Locked<Set<String>>([])
    /// The keyspace whose newest key encrypts new files.
    private var keyspace = KeyspaceID.directory

    init(
        _ base: any BackupTarget, keys: [KeyRecord],
        warn: @escaping @Sendable (String) -> Void = { _ in }
    ) {
        (self.base, self.keys, self.warn) = (base, keys, warn)
        ids = Set(keys.map(\.id))
        keyring = OpenSSLKeyring(keys.map { DataKey($0) }, current: .plain)
    }

    var description: String { base.description }

    func has(_ key: KeyID) -> Bool { ids.contains(key) }
    var lockedFiles: Set<String> { locked.withLock { $0 } }

    /// Returns the key that a file names; nil if the file is missing or names none.
    func key(of name: String) async throws -> KeyID? {
        let start = try await base.read(name, from: 0, count: SealedBox.overheadBytes)
        let key = SealedBox.key(of: start?.array ?? [])
        return key == .plain ? nil : key
    }

    func writing(dataOf keyspace: KeyspaceID) -> any BackupTarget {
        var target = self
        target.keyspace = keyspace
        return target
    }

    func list(_ folder: String) async throws -> [String] { try await base.list(folder) }
    func remove(_ name: String) async throws { try await base.remove(name) }

    func list(_ folder: String, after start: String) async throws -> [String] {
        try await base.list(folder, after: start)
    }

    func write(_ name: String, _ bytes: Bytes) async throws {
        guard name != BackupLabel.name else { return try await base.write(name, bytes) }
        let last = bytes.count / Self.chunkBytes
        var file = ByteWriter(capacity: bytes.count + (last + 1) * SealedBox.overheadBytes)
        for place in 0...last {
            let chunk = bytes.part(from: place * Self.chunkBytes, count: Self.chunkBytes)
            file.raw(try seal(chunk, place, of: name))
        }
        try await base.write(name, Bytes(file.take()))
    }

    func read(_ name: String, from offset: Int, count: Int) async throws -> Bytes? {
        guard name != BackupLabel.name else {
            return try await base.read(name, from: offset, count: count)
        }
        let first = offset / Self.chunkBytes
        let boxes = (offset + count) / Self.chunkBytes - first + 1
        let stored = try await base.read(
            name, from: first * Self.boxBytes, count: boxes * Self.boxBytes)
        guard let stored else { return nil }
        var content = ByteWriter(capacity: stored.count)
        do throws(KeyError) {
            for step in 0..<min(boxes, stored.count / Self.boxBytes + 1) {
                let box = stored.part(from: step * Self.boxBytes, count: Self.boxBytes)
                content.raw(try open(box, first + step, of: name))
            }
        } catch {
            try report(error, in: name)
            return Bytes()
        }
        return Bytes(content.take()).part(from: offset % Self.chunkBytes, count: count)
    }

    /// Returns the box at `place` of the file `name`.
    func seal(_ chunk: Bytes, _ place: Int, of name: String) throws -> [UInt8] {
        guard let key = keys.newest(of: keyspace) else {
            throw BackupError(
                .target, "there is no key for \(self)/\(name) yet: see `tenon key status`")
        }
        do throws(KeyError) {
            return try SealedBox.seal(
                chunk.array, purpose: "backup \(name) \(place)", with: keyring.writing(with: key.id)
            )
        } catch {
            throw BackupError(.refused, "cannot encrypt \(self)/\(name): \(error)")
        }
    }

    /// Returns the content of the box at `place` of the file `name`.
    func open(_ box: Bytes, _ place: Int, of name: String) throws(KeyError) -> [UInt8] {
        let bytes = box.array
        guard SealedBox.key(of: bytes) != .plain else { throw .tampered }
        return try SealedBox.open(bytes, purpose: "backup \(name) \(place)", with: keyring)
    }

    /// Throws for a file that may be whole, but cannot be opened here. A manifest without its key
    /// only counts as damaged, so an old export still restores the rounds of its time.
    private func report(_ error: KeyError, in name: String) throws {
        switch error {
        case .tampered: break
        case .unsupported: throw BackupError(.refused, "\(self)/\(name): \(error)")
        case .missing(let key):
            let problem =
                "\(self)/\(name) needs key \(key), which is destroyed, or not in the given keys"
            guard !name.hasPrefix(StoredFile.folder + "/") else {
                throw BackupError(.damaged, problem)
            }
            _ = locked.withLock { $0.insert(name) }
            if warned.withLock({ $0.insert(key).inserted }) { warn(problem) }
        }
    }
}

extension BackupTarget {
    /// Returns the target as a holder of `keys` sees it.
    ///
    /// - Throws: ``BackupError`` unless the keys fit the backup. With keys, a backup that is not
    ///   encrypted is refused, because anybody could have written it.
    package func unlocked(
        with keys: [KeyRecord], warn: @escaping @Sendable (String) -> Void = { _ in }
    ) async throws -> any BackupTarget {
        guard try await isEncrypted() != keys.isEmpty else {
            throw BackupError(
                .refused,
                keys.isEmpty
                    ? "\(self) is encrypted: give --keys with the recovery key, or with a file "
                        + "from `tenon key export`"
                    : "\(self) is not encrypted: if you expect this, leave out --keys")
        }
        guard !keys.isEmpty else { return self }
        let target = EncryptedTarget(self, keys: keys, warn: warn)
        try await BackupLabel.read(from: self)?.requireKeys(of: target)
        return target
    }

    /// Whether the backup is encrypted; nil for an empty target.
    func isEncrypted() async throws -> Bool? {
        if let label = try await BackupLabel.read(from: self) { return label.isEncrypted }
        guard let name = try await list(Manifest.folder).first(where: { $0.hasSuffix(".json") })
        else { return nil }
        let start = try await read(name, from: 0, count: SealedBox.overheadBytes)
        return start.map { SealedBox.key(of: $0.array) != .plain }
    }
}

extension Bytes {
    /// Returns up to `count` bytes from `offset` on.
    fileprivate func part(from offset: Int, count: Int) -> Bytes {
        self[Swift.min(offset, self.count)..<Swift.min(offset + count, self.count)]
    }
}
