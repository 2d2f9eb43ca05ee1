package import TenonSecurity
package import TenonWire

/// The keys that an operator holds outside the cluster: exports and recovery keys.
package struct StoredKeys: Sendable {
    package var exported: [KeyRecord]
    package var recoveryKeys: [RecoveryKey]

    package init(exported: [KeyRecord] = [], recoveryKeys: [RecoveryKey] = []) {
        (self.exported, self.recoveryKeys) = (exported, recoveryKeys)
    }

    /// Reads files of both kinds. Each file is read once, so it may be a pipe.
    package init(paths: [String]) throws(SecurityError) {
        self.init()
        for path in paths {
            let lines = try PrivateFile(path: path).lines()
            if lines.first?.text.hasPrefix("-----BEGIN") == true {
                recoveryKeys.append(try RecoveryKey(lines.map(\.text), path: path))
            } else {
                exported += try KeyExport.keys(in: lines, of: path)
            }
        }
    }
}
