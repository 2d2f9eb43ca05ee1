package import TenonCore

/// A page in the text format of Prometheus, version 0.0.4.
package struct PrometheusText {
    /// The labels of a series, in their order.
    package typealias Labels = KeyValuePairs<String, String>

    package enum Kind: String {
        case counter, gauge, histogram
    }

    package private(set) var bytes: [UInt8] = []
    /// The name of the current metric.
    private var name = ""

    /// The starts of the names that other programs have defined. All others get `tenon_`.
    private static let foreignPrefixes = ["process_", "grpc_", "etcd_"]
    /// The values of the label `le`, which are exact in decimal notation.
    private static let bounds =
        (0..<DurationHistogram.boundCount).map { "\(Double(1 << $0) / 16_384)" } + ["+Inf"]

    package init() {}

    /// Begins a metric. All its series must follow before the next metric.
    package mutating func begin(_ kind: Kind, _ name: String, _ help: String) {
        self.name = Self.foreignPrefixes.contains { name.hasPrefix($0) } ? name : "tenon_" + name
        bytes += "# HELP \(self.name) \(help)\n# TYPE \(self.name) \(kind.rawValue)\n".utf8
    }

    /// Adds a series of the current counter or gauge.
    package mutating func add(
        _ value: some Numeric & CustomStringConvertible, _ labels: Labels = [:]
    ) {
        line(name, Self.text(of: labels), value.description)
    }

    /// Adds a series of the current histogram.
    package mutating func add(_ histogram: DurationHistogram, _ labels: Labels = [:]) {
        let text = Self.text(of: labels)
        var count: UInt64 = 0
        for (bucket, bound) in Self.bounds.enumerated() {
            count += histogram[bucket]
            line(name + "_bucket", "\(text)\(text.isEmpty ? "" : ",")le=\"\(bound)\"", "\(count)")
        }
        line(name + "_sum", text, "\(Double(histogram.sumMicroseconds) / 1e6)")
        line(name + "_count", text, "\(count)")
    }

    /// Adds a counter with a single series.
    package mutating func counter(
        _ name: String, _ help: String, _ value: some Numeric & CustomStringConvertible
    ) {
        begin(.counter, name, help)
        add(value)
    }

    /// Adds a gauge with a single series.
    package mutating func gauge(
        _ name: String, _ help: String, _ value: some Numeric & CustomStringConvertible
    ) {
        begin(.gauge, name, help)
        add(value)
    }

    /// Adds a histogram with a single series.
    package mutating func histogram(_ name: String, _ help: String, _ histogram: DurationHistogram)
    {
        begin(.histogram, name, help)
        add(histogram)
    }

    private mutating func line(_ name: String, _ labels: String, _ value: String) {
        bytes += (labels.isEmpty ? "\(name) \(value)\n" : "\(name){\(labels)} \(value)\n").utf8
    }

    private static func text(of labels: Labels) -> String {
        labels.map { "\($0)=\"\(escaped($1))\"" }.joined(separator: ",")
    }

    private static func escaped(_ value: String) -> String {
        var text = ""
        for scalar in value.unicodeScalars {
            switch scalar {
            case "\\", "\"": text += "\\\(scalar)"
            case "\n": text += "\\n"
            default: text.unicodeScalars.append(scalar)
            }
        }
        return text
    }
}
