internal import TenonText

/// Reads the fields of a ``TopologyFile``.
///
/// A misspelt field is an error, since its value would be lost. Any other unknown field can be a
/// planner's note, such as `"rack"`, and is only reported.
struct TopologyReader {
    /// A description of each unknown field.
    private(set) var ignored: [String] = []

    /// Returns the topology, which is not yet validated.
    mutating func topology(in json: JSONField, nodes: [TopologyFile.Node]?) throws(JSONError)
        -> TopologyFile
    {
        let fields = try object(json, of: ["nodes", "roundTrips", "roundTripBetweenDatacenters"])
        var file = TopologyFile(
            nodes: nodes ?? [], roundTrips: [],
            roundTripBetweenDatacenters: try fields["roundTripBetweenDatacenters"]?.integer())
        for item in try nodes == nil ? fields.required("nodes").items() : [] {
            file.nodes.append(try node(in: item))
        }
        for item in try fields.required("roundTrips").items() {
            file.roundTrips.append(try roundTrip(in: item))
        }
        return file
    }

    private mutating func node(in json: JSONField) throws(JSONError) -> TopologyFile.Node {
        let fields = try object(json, of: ["name", "city", "dc", "host", "witness"])
        var node = try TopologyFile.Node(
            name: fields.required("name").text(), city: fields.required("city").text(),
            dc: fields.required("dc").text())
        node.host = try fields["host"]?.text()
        node.witness = try fields["witness"]?.flag()
        return node
    }

    private mutating func roundTrip(in json: JSONField) throws(JSONError) -> TopologyFile.RoundTrip
    {
        let fields = try object(json, of: ["between", "milliseconds"])
        var cities: [String] = []
        for city in try fields.required("between").items() { cities.append(try city.text()) }
        return TopologyFile.RoundTrip(
            between: cities, milliseconds: try fields.required("milliseconds").integer())
    }

    private mutating func object(_ json: JSONField, of names: [String]) throws(JSONError)
        -> JSONField.Object
    {
        let (known, others) = try json.object(of: names)
        if let misspelt = others.first(where: \.isMisspelt) { throw JSONError("\(misspelt)") }
        ignored += others.map { "\($0); it is ignored" }
        return known
    }
}
