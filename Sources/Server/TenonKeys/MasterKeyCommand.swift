import FoundationEssentials
import TenonCore
import TenonSecurity
import TenonText
import TenonWire

/// A program that reaches a key service, so that the master key never leaves the service.
///
///     input: wrap, and a key in base64      output: a line that the node stores
///     input: unwrap, and that line          output: the key in base64
///
/// A script often hides the failure of its service. So a wrong output is a temporary error, too.
struct MasterKeyCommand: MasterKeySource {
    private static let timeout = Duration.seconds(30)
    private static let namePrefix = "command "

    private let program: ChildProgram

    init(_ command: String) {
        program = ChildProgram(command, environment: ProcessInfo.processInfo.environment)
    }

    func wrap(_ key: Secret, with _: Cipher) throws(MasterKeyError) -> WrappedKey {
        let plain = Base64.encode(key.revealed)
        let lines = try ask("wrap", plain)
        guard lines.count == 1, let line = lines.first, line.utf8.count <= WrappedKey.bytesMax
        else {
            throw MasterKeyError(
                "\(program.name) must print one line of at most 16 KiB after `wrap`: send "
                    + "warnings to standard error", isTemporary: true)
        }
        guard !line.contains(plain) else {
            throw MasterKeyError("\(program.name) prints the key that it should encrypt")
        }
        return WrappedKey(by: Self.namePrefix + program.name + Self.version(in: line), Bytes(line))
    }

    /// Returns ` (vault:v2)` for a line that begins with `vault:v2:`, and otherwise no text.
    private static func version(in line: String) -> String {
        let parts = line.prefix(64).split(separator: ":", omittingEmptySubsequences: false)
        guard parts.count > 2, parts[1].first == "v", UInt(parts[1].dropFirst()) != nil,
            parts[0].allSatisfy({ $0.isLetter || $0.isNumber || "-_./".contains($0) })
        else { return "" }
        return " (\(parts[0]):\(parts[1]))"
    }

    func unwrap(_ wrapped: WrappedKey) throws(MasterKeyError) -> Secret {
        guard wrapped.masterKey.hasPrefix(Self.namePrefix), let line = wrapped.bytes.text else {
            throw MasterKeyError("give the file with that key as --old-master-key")
        }
        // Other lines may be warnings. The tag of the file `keys` exposes a wrong choice.
        let keys = try ask("unwrap", line).compactMap {
            Base64.decode($0.filter { !$0.isWhitespace })
        }
        .filter { $0.count == KeyRecord.materialBytes }
        guard keys.count == 1 else {
            throw MasterKeyError(
                "\(program.name) must print one key of 32 bytes in base64 after `unwrap`",
                isTemporary: true)
        }
        return Secret(keys[0])
    }

    /// Returns the lines of the output that are not blank.
    private func ask(_ verb: String, _ argument: String) throws(MasterKeyError) -> [String] {
        let output: [UInt8]
        do {
            output = try program.output(
                input: Array("\(verb)\n\(argument)\n".utf8), timeout: Self.timeout)
        } catch {
            throw MasterKeyError("the master key's command \(error)", isTemporary: true)
        }
        let lines = Bytes(output).text?.split(whereSeparator: \.isNewline) ?? []
        return lines.filter { !$0.allSatisfy(\.isWhitespace) }.map { String($0) }
    }
}
