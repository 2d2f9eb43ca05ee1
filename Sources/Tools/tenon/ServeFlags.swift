import ArgumentParser
import TenonServer

/// The flags of `tenon serve`, one for each row of `ServeSetting.all`.
struct ServeFlags: ParsableArguments, CustomReflectable {
    /// The name of a setting.
    private struct Key: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }

        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }

    /// The values on the command line, by the name of the setting.
    private(set) var values: [String: String] = [:]

    init() {}

    /// ArgumentParser takes the options of a type from its mirror, and has no other way to declare
    /// them.
    var customMirror: Mirror {
        let options = ServeSetting.all.map { setting -> Mirror.Child in
            let name = NameSpecification.customLong(setting.name)
            let help = ArgumentHelp(setting.help)
            return setting.kind == .flag
                ? (setting.name, Flag<Bool>(wrappedValue: false, name: name, help: help))
                : (setting.name, Option<String?>(name: name, help: help))
        }
        return Mirror(self, children: options)
    }

    init(from decoder: any Decoder) throws {
        let parsed = try decoder.container(keyedBy: Key.self)
        for setting in ServeSetting.all {
            let key = Key(stringValue: setting.name)
            if setting.kind != .flag {
                let option = try parsed.decode(Option<String?>.self, forKey: key)
                values[setting.name] = option.wrappedValue
            } else if try parsed.decode(Flag<Bool>.self, forKey: key).wrappedValue {
                values[setting.name] = "true"
            }
        }
    }
}
