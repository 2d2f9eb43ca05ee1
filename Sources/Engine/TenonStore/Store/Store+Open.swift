package import TenonCore

extension Store {
    /// Opens the store in `directory`, or creates an empty store if there is none. Blocks the
    /// thread, so the event loop must not call this method.
    ///
    /// When the method returns:
    ///
    /// - The manifest, if the store has one, is durable again (Rule L3).
    /// - Tables that no manifest names are removed, except for ``hasSnapshotRemains``.
    /// - The ``TableIndex`` of each table is in memory.
    ///
    /// A store that was never flushed has no manifest, and opening such a store needs no sync. The
    /// first job writes the first manifest before the first table, and makes the folder's name
    /// durable. The caller makes the names of the folders above durable.
    ///
    /// The caller then applies the log from the entry after ``flushed`` on, and refuses reads below
    /// ``historyFloor``.
    ///
    /// - Throws: `damaged` if the manifest or a table is missing or wrong. Also `unknownFormat`,
    ///   `noSpace`, `file`, `key`, `manifestFailed` and `invalidConfiguration`.
    package static func open(
        fileSystem: any FileSystem, directory: String, configuration: StoreConfiguration,
        cache: BlockCache, keyring: (any Keyring)? = nil
    ) throws(StoreError) -> Store {
        try configuration.validate()
        var folder = StoreFolder(fileSystem: fileSystem, path: directory, keyring: keyring)
        try folder.unreferenced { fileSystem throws(FileError) in
            try fileSystem.createDirectory(directory)
        }
        let names = try folder.unreferenced { fileSystem throws(FileError) in
            try fileSystem.list(directory)
        }
        let found = try Manifest.readWithKey(from: folder)
        var manifest = try emptyManifest(unless: found?.manifest, of: folder, names, configuration)
        folder.keyring = keyring?.succeeding(found?.key ?? .plain)
        let levels = try openTables(of: manifest, in: folder)
        if manifest.isFounded {
            manifest.number += 1
            try manifest.write(to: folder)
        }
        try removeLeftovers(names, manifest, folder)
        if folder.currentKey != .plain, names.count > manifest.tables.count + 1 {
            // A power cut must not bring back a leftover that is not encrypted.
            try folder.unreferenced { fileSystem throws(FileError) in
                try fileSystem.syncDirectory(directory)
            }
        }
        let store = Store(
            folder: folder, configuration: configuration, cache: cache, manifest: manifest,
            levels: levels)
        store.hasSnapshotRemains = names.contains(StoreFolder.incomingName)
        return store
    }

    /// Whether `directory` contains a store. A folder without a manifest is unfinished. Blocks the
    /// thread.
    package static func exists(
        in directory: String, _ fileSystem: any FileSystem
    ) throws(FileError) -> Bool {
        try fileSystem.exists(directory + "/" + Manifest.fileName)
    }

    private static func emptyManifest(
        unless found: Manifest?, of folder: StoreFolder, _ names: [String],
        _ configuration: StoreConfiguration
    ) throws(StoreError) -> Manifest {
        if let found { return found }
        // The first manifest is written before the first table. So if there are tables, their
        // manifest is lost.
        guard !names.contains(where: { $0.hasSuffix(TableNumber.fileSuffix) }) else {
            throw .damaged(file: folder.path(of: Manifest.fileName), reason: "missing")
        }
        var manifest = Manifest()
        manifest.cell = configuration.cellNumber
        return manifest
    }

    static func openTables(
        of manifest: Manifest, in folder: StoreFolder
    ) throws(StoreError) -> Levels {
        var tables: [[Table]] = []
        for level in manifest.levels {
            var opened: [Table] = []
            for entry in level { opened.append(try Table(entry, in: folder)) }
            tables.append(opened)
        }
        for run in tables.dropFirst() {
            for index in run.indices.dropFirst()
            where compareKeys(run[index - 1].upper, run[index].lower) > 0 {
                let name = run[index].number.fileName
                throw .damaged(file: folder.path(of: name), reason: "overlaps its neighbour")
            }
        }
        return Levels(tables)
    }

    /// Removes the files of interrupted jobs: tables that the manifest does not name, and a
    /// ``ScratchFile``.
    private static func removeLeftovers(
        _ names: [String], _ manifest: Manifest, _ folder: StoreFolder
    ) throws(StoreError) {
        let known = Set(manifest.tables.map(\.number.fileName))
        let tables = names.filter { $0.hasSuffix(TableNumber.fileSuffix) && !known.contains($0) }
        for name in tables + names.filter({ $0 == ScratchFile.name }) {
            try folder.unreferenced { fileSystem throws(FileError) in
                try fileSystem.remove(folder.path(of: name))
            }
        }
    }
}
