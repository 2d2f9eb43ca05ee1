import FoundationEssentials
import TenonCore
import TenonSecurity
import TenonText
import TenonWire

/// A program that reaches a key service, so that the master key never leaves the service.
///
///     input: wrap, and a key in base64      output: a line that the node stores
///     input: unwrap, and that line          output: the key in base64
struct MasterKeyCommand: MasterKeySource {
    private static let timeout = Duration.seconds(30)
    private static let namePrefix = "command "

    private let program: ChildProgram

    init(_ command: String) {
        program = ChildProgram(command, environment: ProcessInfo.processInfo.environment)
    }

    func wrap(_ key: Secret) throws(MasterKeyError) -> WrappedKey {
        let plain = Base64.encode(key.revealed)
        let line = try ask("wrap", plain)
        guard !line.contains(plain) else {
            throw MasterKeyError("\(program.name) prints the key that it should encrypt")
        }
        return WrappedKey(by: Self.namePrefix + program.name, Bytes(line))
    }

    func unwrap(_ wrapped: WrappedKey) throws(MasterKeyError) -> Secret {
        guard wrapped.masterKey.hasPrefix(Self.namePrefix), let line = wrapped.bytes.text else {
            throw MasterKeyError("give the file with that key as --old-master-key")
        }
        guard let key = Base64.decode(try ask("unwrap", line)) else {
            throw MasterKeyError("\(program.name) prints no base64 after `unwrap`")
        }
        return Secret(key)
    }

    private func ask(_ verb: String, _ argument: String) throws(MasterKeyError) -> String {
        let output: [UInt8]
        do {
            output = try program.output(
                input: Array("\(verb)\n\(argument)\n".utf8), timeout: Self.timeout)
        } catch {
            throw MasterKeyError("the master key's command \(error)", isTemporary: true)
        }
        let lines = Bytes(output).text?.split(whereSeparator: \.isNewline) ?? []
        guard lines.count == 1, output.count <= WrappedKey.bytesMax else {
            throw MasterKeyError(
                "\(program.name) must print one line of at most 16 KiB after `\(verb)`")
        }
        return String(lines[0])
    }
}
