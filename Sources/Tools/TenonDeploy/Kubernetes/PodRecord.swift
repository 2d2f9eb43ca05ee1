import TenonCore
import TenonSecurity
import TenonText

/// The facts about the pods that the topology file does not decide.
struct PodRecord {
    /// The record's file, relative to the ``DeploymentFolder``.
    static let file: String = "pods.json"

    /// A random name of the folder. It is part of each StatefulSet's selector, which is immutable,
    /// so Kubernetes refuses the StatefulSets of any other folder.
    let owner: String
    /// The number of nodes' pods. Once the cluster has answered, the number follows its members.
    /// So no pod starts before its invitation, and none ends before its removal.
    let count: Int
    private let places: [String]

    /// Reads the record, and brings it up to date.
    ///
    /// - Parameters:
    ///   - nodeCount: the number of nodes in the topology file.
    ///   - members: the cluster's members, if all other nodes of the file have invitations.
    init(
        _ kubernetes: Kubernetes, nodeCount: Int, members: [String]?, in folder: DeploymentFolder
    ) throws(SecurityError) {
        let file = folder.file(Self.file)
        let old = file.exists ? try PodRecord(reading: file) : nil
        owner = old?.owner ?? Bytes.random(count: 4).hexadecimalText
        places = kubernetes.places.map(\.text).sorted()
        guard folder.clusterID.exists else {
            count = nodeCount
            return
        }
        guard let old else {
            throw SecurityError(
                "\(file.path) is missing: restore it. A cluster on hosts cannot move to "
                    + "Kubernetes, except through a backup and a new folder")
        }
        guard old.places == places else {
            throw SecurityError(
                "\"places\" of \"kubernetes\" must stay \(old.places.joined(separator: ", ")): "
                    + "a pod whose volume is in one zone could not be scheduled again")
        }
        let highest = members?.compactMap(Kubernetes.ordinal(ofPod:)).max()
        count = highest.map { max($0 + 1, nodeCount) } ?? old.count
    }

    init(reading file: PrivateFile) throws(SecurityError) {
        let bytes = try file.read().array
        do throws(JSONError) {
            let section = try Section(
                JSONFile.parse(written: bytes), "the file", of: ["owner", "count", "places"])
            owner = try section.required("owner", .name)
            count = Int(try section.fields.required("count").integer(UInt16.self))
            places = try section.texts("places", .word)
        } catch {
            throw SecurityError("\(file.path) is damaged (\(error)): restore it")
        }
    }

    var json: JSON {
        ["owner": .string(owner), "count": .integer(count), "places": .strings(places)]
    }
}
