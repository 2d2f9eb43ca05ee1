package import TenonCore
package import TenonSecurity
import TenonText
package import TenonWire

/// The file of `tenon key export`, which opens backups without the cluster and its master key.
///
/// Each key has a line, so a custodian can delete the keys of a destroyed keyspace:
///
///     KEYSPACE-NAME/NUMBER KEY-ID BASE64      the record of the key, and its CRC-32C
package enum KeyExport {
    private static let heading = "tenon-keys-1"

    package static func text(of keys: [KeyRecord], cluster: ClusterID) -> Secret {
        let lines = keys.sorted { ($0.name, $0.generation) < ($1.name, $1.generation) }.map { key in
            "\(key.name.isEmpty ? "(cluster)" : key.name)/\(key.keyspace) \(key.id) "
                + "\(Base64.encode(checked(key)))\n"
        }
        let remark = "# These keys open the backups of cluster \(cluster). Keep them secret."
        return Secret(Bytes("\(heading)\n\(remark)\n" + lines.joined()))
    }

    package static func read(_ path: String) throws(SecurityError) -> [KeyRecord] {
        try keys(in: PrivateFile(path: path).lines(), of: path)
    }

    static func keys(in lines: [(number: Int, text: String)], of path: String) throws(SecurityError)
        -> [KeyRecord]
    {
        guard lines.first?.text == heading else {
            throw SecurityError("\(path) is not a file of `tenon key export`, and no recovery key")
        }
        return try lines.filter { $0.text != heading }.map { line throws(SecurityError) in
            let words = line.text.split(separator: " ")
            guard words.count == 3, let bytes = Base64.decode(String(words[2])), bytes.count > 4,
                let key = try? KeyRecord(decoding: bytes[0..<bytes.count - 4]),
                key.hasMaterial, checked(key) == bytes
            else {
                throw SecurityError("line \(line.number) of \(path) is damaged: use another copy")
            }
            return key
        }
    }

    private static func checked(_ key: KeyRecord) -> Bytes {
        var writer = ByteWriter()
        key.encode(to: &writer)
        writer.uint32(CRC32C(writer.bytes).rawValue)
        return Bytes(writer.take())
    }
}
