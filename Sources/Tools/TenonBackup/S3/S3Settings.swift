import FoundationEssentials
import TenonText

/// The variables and files that configure Amazon's own tools.
///
/// If the variables contain a key, no file is read.
struct S3Settings: Sendable {
    private static let fileBytesMax = 1 << 20

    let environment: [String: String]

    /// Returns the first variable `AWS_NAME` that is not empty.
    func variable(_ names: String...) -> String? {
        names.compactMap { environment["AWS_" + $0] }.first { !$0.isEmpty }
    }

    var hasKeyInVariables: Bool { variable("ACCESS_KEY_ID") != nil }
    var profileName: String { variable("PROFILE") ?? "default" }

    /// Reads the profile. The credentials file takes precedence over the configuration file.
    func readProfile() throws -> [String: String] {
        guard !hasKeyInVariables else { return [:] }
        let titles = ["profile " + profileName] + (profileName == "default" ? ["default"] : [])
        var general = S3Settings.section(titles, of: try read("config", or: "CONFIG_FILE"))
        let keys = S3Settings.section(
            [profileName], of: try read("credentials", or: "SHARED_CREDENTIALS_FILE"))
        // A token belongs to the key of its own file.
        if keys["aws_access_key_id"] != nil { general["aws_session_token"] = nil }
        return general.merging(keys) { $1 }
    }

    private func read(_ name: String, or override: String) throws -> String {
        guard let path = variable(override) ?? environment["HOME"].map({ $0 + "/.aws/" + name }),
            FileManager.default.fileExists(atPath: path)
        else { return "" }
        guard let data = FileManager.default.contents(atPath: path), data.count <= Self.fileBytesMax
        else {
            throw BackupError(.target, "cannot read \(path): check its permissions and its size")
        }
        // Without its `endpoint_url`, a backup would go to Amazon.
        guard !data.contains(0) else {
            throw BackupError(.target, "\(path) is not text in UTF-8: save it in that encoding")
        }
        return String(decoding: ArraySlice(data).withoutTextMarks, as: UTF8.self)
    }

    /// Returns the settings under one of the titles. Nested settings count like the others.
    private static func section(_ titles: [String], of text: String) -> [String: String] {
        var (settings, isInside) = ([String: String](), false)
        for line in text.split(whereSeparator: \.isNewline).map(trimmed) {
            if line.hasPrefix("[") {
                isInside = titles.contains(trimmed(line.dropFirst().prefix { $0 != "]" }))
            } else if isInside, !line.hasPrefix("#"), !line.hasPrefix(";") {
                let pair = line.split(separator: "=", maxSplits: 1).map(trimmed)
                if pair.count == 2 { settings[pair[0].lowercased()] = pair[1] }
            }
        }
        return settings
    }

    private static func trimmed(_ text: Substring) -> String {
        String(text.drop(while: \.isWhitespace).reversed().drop(while: \.isWhitespace).reversed())
    }
}
