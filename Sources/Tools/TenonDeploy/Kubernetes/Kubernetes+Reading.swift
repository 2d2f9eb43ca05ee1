import TenonText

extension Kubernetes {
    /// The most nodes. The template of the pods lists the secrets of all nodes.
    private static let nodesMax: Int = 128
    private static let coresMax: Int = 1_024
    private static let memoryBytesMin: UInt64 = 512 << 20
    /// The log alone takes 512 MiB.
    private static let storageBytesMin: UInt64 = 2 << 30
    /// The longest name of a namespace, and the longest value of a label.
    private static let labelLengthMax: Int = 63

    /// Reads the section, and returns it with the hosts of its nodes.
    ///
    /// - Parameter settings: the file's "settings".
    static func read(_ json: JSONField, settings: [JSON.Member]) throws(JSONError) -> (
        Kubernetes, [Deployment.Host]
    ) {
        let section = try Section(
            json, "\"kubernetes\"",
            of: [
                "image", "namespace", "nodes", "places", "storage", "storageClass", "cpu", "memory",
            ])
        var kubernetes = try Kubernetes(
            namespace: objectName("namespace", in: section) ?? "tenon",
            image: section.required("image", .image), places: places(in: section),
            storageBytes: size("storage", in: section, from: storageBytesMin) ?? 100 << 30,
            storageClass: objectName("storageClass", in: section),
            cores: section.number("cpu", in: 1...coresMax) ?? 2,
            memoryBytes: size("memory", in: section, from: memoryBytesMin) ?? 4 << 30)
        guard !kubernetes.namespace.contains(".") else {
            throw section.problem("namespace", "must have no dot")
        }
        try kubernetes.take(settings, section)
        return (
            kubernetes, try (0..<kubernetes.nodeCount(in: section)).map(kubernetes.host(ofNode:))
        )
    }

    /// Returns a field that names an object of Kubernetes; nil without the field.
    static func objectName(_ name: String, in section: Section) throws(JSONError) -> String? {
        guard let text = try section.text(name, .place) else { return nil }
        guard isLabel(text), text == text.lowercased(), !text.contains("_") else {
            throw section.problem(name, "must be up to 63 small letters, digits and inner -")
        }
        return text
    }

    private static func isLabel(_ text: String) -> Bool {
        (1...labelLengthMax).contains(text.count) && !text.contains(":")
            && [text.first, text.last].allSatisfy { $0?.isLetter == true || $0?.isNumber == true }
    }

    private static func places(in section: Section) throws(JSONError) -> [Place] {
        var places: [Place] = []
        for text in try section.texts("places", .word) {
            let parts = text.split(separator: "/", omittingEmptySubsequences: false).map(
                String.init)
            guard parts.count == 2, parts.allSatisfy(isLabel) else {
                throw section.problem("places", "has \(text): write the labels as REGION/ZONE")
            }
            guard !places.contains(where: { $0.zone.lowercased() == parts[1].lowercased() }) else {
                throw section.problem("places", "has the zone \(parts[1]) twice")
            }
            places.append(Place(city: parts[0], zone: parts[1]))
        }
        guard !places.isEmpty else {
            throw section.problem("places", "must list the zones, each as REGION/ZONE")
        }
        return places
    }

    private static func size(_ name: String, in section: Section, from least: UInt64)
        throws(JSONError) -> UInt64?
    {
        guard let text = try section.text(name, .word) else { return nil }
        guard let bytes = ByteSize.bytes(of: text), bytes >= least else {
            throw section.problem(
                name, "must be a size such as 8GiB, from \(ByteSize.text(of: least)) on")
        }
        return bytes
    }

    private func nodeCount(in section: Section) throws(JSONError) -> Int {
        let count = try section.number("nodes", in: 1...Self.nodesMax) ?? max(3, places.count)
        guard (places.count...max(places.count, Self.nodesMax)).contains(count) else {
            throw section.problem("nodes", "must be at least \(places.count), one for each place")
        }
        // The scheduler chooses the zones that get one more node, and with them the larger city.
        guard count.isMultiple(of: places.count) || Set(places.map(\.city)).count == 1 else {
            throw section.problem(
                "nodes",
                "must be a multiple of \(places.count) in several cities, so that each place has "
                    + "a known number of nodes")
        }
        return count
    }

    /// A pod has no limit for processors, so a node would take the machine's cores for its own.
    private mutating func take(_ given: [JSON.Member], _ section: Section) throws(JSONError) {
        if case .string(let text)? = JSON.object(given)["memory-bytes"],
            let budget = UInt64(text) ?? ByteSize.bytes(of: text), budget >= memoryBytes
        {
            throw section.problem("memory", "must exceed \"memory-bytes\" of \"settings\"")
        }
        let standard: [JSON.Member] = [
            JSON.Member("cores", .integer(cores)), JSON.Member("log-format", "json"),
            JSON.Member("memory-bytes", .string(ByteSize.text(of: memoryBytes / 2))),
        ]
        settings = standard.filter { each in !given.contains { $0.name == each.name } } + given
    }
}
