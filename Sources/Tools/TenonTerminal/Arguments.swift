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
