import FoundationEssentials
import TenonCore
package import TenonLocalCluster
package import TenonRecovery
import TenonServer
package import TenonText
package import TenonWire

/// The JSON files that the steps of a recovery exchange: reports and plans.
///
/// The field `record` contains the complete data in base64, with a checksum. The next step reads
/// only this field, so edits of the other fields have no effect.
package enum RecoveryFile {
    /// The largest size of a file, in bytes.
    private static let bytesMax = 256 << 20

    package static func json(of reports: [SurvivorReport]) -> JSON { .array(reports.map(\.json)) }

    package static func write(_ reports: [SurvivorReport], to path: String) throws(ClusterError) {
        try LocalFile.write(json(of: reports).text + "\n", to: path)
    }

    package static func write(_ plan: RecoveryPlan, to path: String) throws(ClusterError) {
        try LocalFile.write(plan.json.text + "\n", to: path)
    }

    /// Returns the reports in a file of `tenon recover inspect`.
    package static func reports(at path: String) throws(InputError) -> [SurvivorReport] {
        guard case .array(let items) = try parse(try bytes(of: path), path) else {
            throw InputError("\(path) is no report: give what `tenon recover inspect` wrote")
        }
        var reports: [SurvivorReport] = []
        for item in items {
            let record = try record(in: item, path)
            do throws(DecodingError) {
                reports.append(try SurvivorReport(decoding: record))
            } catch {
                throw InputError("\(path) is no report, or damaged (\(error)): inspect again")
            }
        }
        return reports
    }

    /// Returns the plan in a file. The file is the JSON of `tenon recover plan`, or the file
    /// `recovery` in the data folder of an unfinished recovery.
    package static func plan(at path: String, masterKey: (any KeyProvider)? = nil)
        throws(InputError)
        -> RecoveryPlan
    {
        let bytes = try bytes(of: path)
        if SealedBox.key(of: bytes) != .plain { return try sealedPlan(at: path, masterKey) }
        let isText = JSONFile.beginsWithObject(bytes)
        let record = isText ? try record(in: try parse(bytes, path), path) : bytes
        do throws(DecodingError) {
            return try RecoveryPlan(decoding: record)
        } catch {
            throw InputError("\(path) is no plan, or damaged (\(error)): plan again")
        }
    }

    private static func sealedPlan(at path: String, _ masterKey: (any KeyProvider)?)
        throws(InputError) -> RecoveryPlan
    {
        let folder = URL(fileURLWithPath: path).deletingLastPathComponent().path
        do throws(RecoveryError) {
            let plan = try FolderRecovery.unfinishedPlan(
                in: folder, fileSystem: PosixFileSystem(), masterKey: masterKey)
            if let plan { return plan }
        } catch {
            throw InputError("\(error)")
        }
        throw InputError("\(path) is encrypted, and opens only in its data folder")
    }

    private static func bytes(of path: String) throws(InputError) -> [UInt8] {
        guard let data = FileManager.default.contents(atPath: path) else {
            throw InputError("cannot read \(path): is it there?")
        }
        guard data.count <= bytesMax else { throw InputError("\(path) is over \(bytesMax) B") }
        return [UInt8](data)
    }

    private static func parse(_ bytes: [UInt8], _ path: String) throws(InputError) -> JSON {
        do throws(JSONError) {
            return try JSONFile.parse(bytes)
        } catch {
            throw InputError("\(path) is no JSON: \(error)")
        }
    }

    private static func record(in json: JSON, _ path: String) throws(InputError) -> [UInt8] {
        guard case .string(let text)? = json["record"], let bytes = Base64.decode(text) else {
            throw InputError("\(path) has no record: give what `tenon recover` wrote")
        }
        return bytes.array
    }
}
