/// An option that takes one value, but has two in a command line. ArgumentParser would keep only
/// the last one.
package struct RepeatedOption: Error, CustomStringConvertible {
    /// The message omits the values, which can be secret.
    package let description: String

    /// An option or a flag of a command.
    private struct Declaration {
        /// The name that all spellings share. A flag also shares it with its `--no-` form.
        let subject: String
        let isFlag: Bool
        let isList: Bool
    }

    /// Refuses a command line that gives an option two values, or a flag and its `--no-` form.
    ///
    /// - Parameter help: ArgumentParser's description of the command, in JSON.
    package static func refuse(in arguments: [String], help: @autoclosure () -> String) throws {
        // The description costs time, and most calls have one option at most.
        guard arguments.count(where: { $0.hasPrefix("-") }) > 1 else { return }
        let declarations = declarations(in: try JSONFile.parse(Array(help().utf8)))
        var given: [String: String] = [:]
        var rest = arguments[...]
        while let word = rest.popFirst(), word != "--" {
            let name = name(in: word)
            guard let option = declarations[name] else { continue }
            let value =
                if option.isFlag {
                    "\(name.hasPrefix("--no-"))"
                } else if name == word {
                    // Some options may stand without their value.
                    rest.first.flatMap { declarations[Self.name(in: $0)] == nil ? $0 : nil } ?? ""
                } else {
                    String(word.dropFirst(name.count + 1))
                }
            guard !option.isList, let first = given.updateValue(value, forKey: option.subject),
                first != value
            else { continue }
            throw RepeatedOption(
                description: option.isFlag
                    ? "\(name) contradicts an earlier flag: give only one of them"
                    : "\(name) takes one value, but has two: give the option once")
        }
    }

    private static func name(in word: String) -> String { String(word.prefix { $0 != "=" }) }

    /// Returns the declarations by each of their spellings.
    private static func declarations(in help: JSON) -> [String: Declaration] {
        guard case .array(let arguments)? = help["command"]?["arguments"] else { return [:] }
        var declarations: [String: Declaration] = [:]
        for argument in arguments {
            guard case .array(let names)? = argument["names"] else { continue }
            let spellings = names.compactMap { name -> String? in
                guard case .string(let text)? = name["name"] else { return nil }
                return (name["kind"] == "long" ? "--" : "-") + text
            }
            let isFlag = argument["kind"] == "flag"
            for spelling in spellings {
                declarations[spelling] = Declaration(
                    subject: isFlag
                        ? "flag" + spelling.replacing("--no-", with: "--") : spellings[0],
                    isFlag: isFlag, isList: argument["isRepeating"] == true)
            }
        }
        return declarations
    }
}
