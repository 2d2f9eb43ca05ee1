package import ArgumentParser

extension CommandConfiguration {
    /// Describes a command whose help ends with one example.
    package init(
        commandName: String? = nil, abstract: String, discussion: String? = nil, example: String,
        subcommands: [any ParsableCommand.Type] = []
    ) {
        let text = discussion.map { $0 + "\n\n" } ?? ""
        self.init(
            commandName: commandName, abstract: abstract,
            discussion: text + "EXAMPLE\n  " + example, subcommands: subcommands)
    }
}

/// The help of options whose values are of a common kind.
extension ArgumentHelp {
    package static func time(_ text: String) -> Self { Self(text, valueName: "time") }
    package static func moment(_ text: String) -> Self {
        Self(
            "\(text) at this version, or at a time such as 2030-01-31T08:15:00Z.", valueName: "when"
        )
    }
    package static func size(_ text: String) -> Self { Self(text, valueName: "size") }
    package static func file(_ text: String) -> Self { Self(text, valueName: "file") }
    package static func dir(_ text: String) -> Self { Self(text, valueName: "dir") }
}

extension ParsableArguments {
    /// Refuses the command line with `problem`, unless `condition` holds.
    package func require(_ condition: Bool, _ problem: @autoclosure () -> String) throws {
        guard condition else { throw ValidationError(problem()) }
    }
}
