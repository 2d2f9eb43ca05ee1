package import TenonCore
package import TenonWire

/// A trial of the steps in which a start uses the master key (Rule K5).
package struct MasterKeyCheck: Sendable {
    /// The reason why a start would fail.
    package private(set) var startProblem: MasterKeyError?
    /// The reason why a rewrap would fail.
    package private(set) var wrapProblem: MasterKeyError?
    package private(set) var needsOldKey = false
    /// Whether the file `keys` is missing or damaged. The node then writes the file again.
    package private(set) var isFileDamaged = false
    package private(set) var exposures: [String] = []

    package init() {}

    /// Reads the keys of a data directory, and changes nothing. May block for seconds.
    ///
    /// - Parameter triesWrapping: false saves two calls of the service if the folder opens.
    package init(
        of folder: String, hasKeys: Bool, triesWrapping: Bool, _ provider: any KeyProvider,
        _ fileSystem: any FileSystem
    ) {
        exposures = provider.exposures(dataDirectory: folder)
        if hasKeys { open(folder, provider.withoutOldKey ?? provider, fileSystem) }
        if startProblem != nil, provider.withoutOldKey != nil {
            open(folder, provider, fileSystem)
            needsOldKey = startProblem == nil
        }
        guard triesWrapping || !hasKeys || startProblem != nil else { return }
        do { _ = try RootKey(generation: 0, provider) } catch { wrapProblem = error }
        // A node without keys makes the same trial when it starts.
        if !hasKeys { startProblem = wrapProblem }
    }

    private mutating func open(
        _ folder: String, _ provider: any KeyProvider, _ fileSystem: any FileSystem
    ) {
        do throws(FolderError) {
            let found = try FolderKeys.read(from: folder, fileSystem, provider)
            isFileDamaged = found?.needsRepair ?? true
            startProblem = found == nil ? MasterKeyError("\(folder)/keys is missing") : nil
        } catch {
            if case .masterKey(_, let cause) = error { return startProblem = cause }
            isFileDamaged = true
            startProblem = MasterKeyError("\(error)")
        }
    }

    /// The danger, its remedy and its cause; nil if the master key works.
    package var warning: String? {
        if let startProblem {
            let rescue =
                if isFileDamaged {
                    "check its disk if it cannot write its keys again"
                } else if wrapProblem == nil {
                    "restore its master key or run `tenon key rewrap`"
                } else {
                    "repair its key file or key service. After a new key, run `tenon key rewrap`"
                }
            return
                "the node could not start again: keep it running, and \(rescue) (\(startProblem))"
        }
        if let wrapProblem { return "--master-key cannot protect a new key: \(wrapProblem)" }
        return needsOldKey ? "only --old-master-key opens the node: run `tenon key rewrap`" : nil
    }
}
