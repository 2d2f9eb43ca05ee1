package import TenonCore
package import TenonWire

/// The key of the file `keys`. A node keeps it in memory, so new data keys need no key service.
///
///     master key ──wraps──▶ root key ──encrypts──▶ data keys ──encrypt──▶ log, stores, backups
package struct RootKey: Hashable, Sendable {
    let material: Secret
    package let wrapped: WrappedKey
    /// The ``EncryptionPlan/masterGeneration`` for which the key was created.
    package let generation: UInt64
}

extension RootKey {
    /// Creates a key, and checks that the present master key alone opens it again (Rule K5). May
    /// block for seconds.
    package init(
        generation: UInt64, _ provider: any KeyProvider, cipher: Cipher = .aes256GCM,
        after former: RootKey? = nil
    ) throws(MasterKeyError) {
        let material = provider.makeMaterial()
        var wrapped = try provider.wrap(material, with: cipher)
        if let former { wrapped.succeed(former.wrapped) }
        self.init(material: material, wrapped: wrapped, generation: generation)
        let present = isPlanted(.rewrapCheckedByOldKey) ? nil : provider.withoutOldKey
        guard try (present ?? provider).unwrap(wrapped) == material else {
            throw MasterKeyError("\(wrapped.masterKey) does not unwrap the key that it has wrapped")
        }
    }
}

/// The keys of a data directory, and their file `keys`.
///
/// The whole folder depends on this file, so it consists of two equal halves. Layout of a half:
///
///     magic 4 · version 2 · cipher 1 · generation 8 · wrapped root key · length 4 ·
///     ledger as a SealedBox · zeros up to a multiple of 4 KiB · CRC-32C of all bytes before 4
///
/// The tag of the box also covers the fields before the box.
package struct FolderKeys: Sendable {
    private static let name = "keys"
    private static let magic: UInt32 = 0x5945_4B54  // "TKEY"
    private static let formatVersion: UInt16 = 1
    private static let pageBytes = 4 << 10
    private static let bytesMax = 1 << 30

    package let ledger: KeyLedger
    package let root: RootKey
    /// Whether one half of the file is damaged.
    package private(set) var needsRepair = false
    private let provider: any KeyProvider
    private let byKeyspace: [KeyspaceID: [KeyRecord]]

    package init(_ ledger: KeyLedger, root: RootKey, _ provider: any KeyProvider) {
        self.ledger = ledger
        self.root = root
        self.provider = provider
        byKeyspace = Dictionary(grouping: ledger.storeKeys, by: \.keyspace)
    }

    /// The keys of the log and of the small files.
    package var logKeyring: (any Keyring)? { keyring(ledger.logKeys) }

    /// Returns the keys for the stores of a keyspace; nil if the keyspace has none.
    package func keyring(of keyspace: KeyspaceID) -> (any Keyring)? {
        keyring(records(of: keyspace))
    }

    package func records(of keyspace: KeyspaceID) -> [KeyRecord] { byKeyspace[keyspace] ?? [] }

    private func keyring(_ records: [KeyRecord]) -> (any Keyring)? {
        records.last.map { provider.keyring(records, current: $0.id) }
    }

    /// Replaces the file. Blocks until the new content is durable.
    package func write(in folder: String, _ fileSystem: any FileSystem) throws(FileError) {
        let cipher = ledger.logKeys.last?.cipher ?? .aes256GCM
        var writer = ByteWriter(appendingTo: Self.header(root, cipher))
        let purpose = Self.purpose(root, cipher)
        let keyring = Self.keyring(of: root, cipher, provider)
        writer.lengthPrefixed(SealedBox.file(purpose, ledger.encoded().array, keyring))
        writer.zeros(Self.pageBytes - 1 - (writer.bytes.count + 3) % Self.pageBytes)
        writer.uint32(CRC32C(writer.bytes).rawValue)
        try fileSystem.replace(Self.name, in: folder, with: writer.bytes + writer.bytes)
    }

    private static func header(_ root: RootKey, _ cipher: Cipher) -> [UInt8] {
        var writer = ByteWriter()
        writer.uint32(magic)
        writer.uint16(formatVersion)
        writer.uint8(cipher.rawValue)
        writer.uint64(root.generation)
        root.wrapped.encode(to: &writer)
        return writer.take()
    }

    private static func purpose(_ root: RootKey, _ cipher: Cipher) -> String {
        name + " " + header(root, cipher).map { hexadecimal(UInt64($0), digits: 2) }.joined()
    }

    /// Opens the file with the master key, and changes nothing. May block for seconds.
    ///
    /// - Returns: nil if the folder has no keys.
    package static func read(
        from folder: String, _ fileSystem: any FileSystem, _ provider: (any KeyProvider)?
    ) throws(FolderError) -> FolderKeys? {
        let path = "\(folder)/\(name)"
        do {
            guard try fileSystem.exists(path) else { return nil }
            let file = try fileSystem.open(path, .read)
            let bytes = try file.read(at: 0, count: min(file.size(), bytesMax))
            let first = Array(bytes.prefix(bytes.count / 2))
            let second = Array(bytes.suffix(bytes.count / 2))
            var opened: FolderKeys
            do {
                opened = try open(first, provider)
            } catch {
                // A damaged second half must not hide a problem with the master key.
                let other = try? ByteReader.checked(second, magic: magic, version: formatVersion)
                guard other != nil, first != second else { throw error }
                opened = try open(second, provider)
            }
            if first != second { opened.needsRepair = true }
            return opened
        } catch let error as FileError {
            throw .file(error)
        } catch let error as MasterKeyError {
            throw .masterKey(directory: folder, error)
        } catch let error as KeyError {
            throw .masterKey(directory: folder, MasterKeyError("\(path) does not open: \(error)"))
        } catch {
            throw .damaged(path: path, reason: "\(error)")
        }
    }

    private static func open(_ half: [UInt8], _ provider: (any KeyProvider)?) throws -> FolderKeys {
        var reader = try ByteReader.checked(half, magic: magic, version: formatVersion)
        let cipher: Cipher = try reader.choice("cipher")
        let generation = try reader.uint64()
        let wrapped = try WrappedKey(from: &reader)
        let box = try reader.lengthPrefixedBytes("ledger", atMost: bytesMax).array
        guard let provider else {
            throw MasterKeyError("no master key: give --master-key with \(wrapped.masterKey)")
        }
        let root = RootKey(
            material: try provider.unwrap(wrapped), wrapped: wrapped, generation: generation)
        guard SealedBox.key(of: box) != .plain else { throw KeyError.tampered }
        let content = try SealedBox.open(
            box, purpose: purpose(root, cipher), with: keyring(of: root, cipher, provider))
        let ledger = try KeyLedger(decoding: Bytes(content))
        let ciphers = provider.ciphers
        for key in ledger.logKeys + ledger.storeKeys where !ciphers.contains(key.cipher) {
            throw KeyError.unsupported(key.cipher)
        }
        var opened = FolderKeys(ledger, root: root, provider)
        let padding = reader.rest()
        opened.needsRepair = padding != Bytes([UInt8](repeating: 0, count: padding.count))
        return opened
    }

    /// Creates the first keys of a node that joins an encrypted cluster. May block for seconds.
    static func make(
        for plan: EncryptionPlan, keyspaces: [KeyspaceID] = [], _ provider: (any KeyProvider)?
    ) throws(MasterKeyError) -> FolderKeys {
        let provider = try plan.require(provider)
        var ledger = KeyLedger()
        ledger.follow(plan, for: keyspaces, KeyMaker(provider: provider))
        let root = try RootKey(generation: plan.masterGeneration, provider, cipher: plan.cipher)
        return FolderKeys(ledger, root: root, provider)
    }

    private static func keyring(of root: RootKey, _ cipher: Cipher, _ provider: any KeyProvider)
        -> any Keyring
    {
        let key = KeyRecord(
            id: KeyID(1), cipher: cipher, keyspace: .directory, material: root.material)
        return provider.keyring([key], current: key.id)
    }
}

extension MasterKeyError {
    package static let missing = MasterKeyError(
        "no master key: the cluster is encrypted, so give --master-key")
}

extension EncryptionPlan {
    /// Returns the provider of a node, if the node can follow the plan with it.
    @discardableResult
    package func require(_ provider: (any KeyProvider)?) throws(MasterKeyError) -> any KeyProvider {
        guard let provider else { throw .missing }
        guard provider.ciphers.contains(cipher) else {
            throw MasterKeyError("\(KeyError.unsupported(cipher))")
        }
        return provider
    }
}

extension SealedBox {
    /// Returns the bytes of the small file `name`, encrypted with a keyring of ``FolderKeys``.
    package static func file(_ name: String, _ content: [UInt8], _ keyring: (any Keyring)?)
        -> [UInt8]
    {
        do {
            return try seal(content, purpose: name, with: keyring)
        } catch {
            preconditionFailure("the folder has a key that cannot encrypt \(name): \(error)")
        }
    }
}
