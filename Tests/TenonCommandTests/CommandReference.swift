import ArgumentParser
import Foundation
import TenonServer

@testable import tenon

/// `Commands.md` and `Settings.md` in `Docs/Reference`, made of the help texts.
struct CommandReference {
    /// The part of ArgumentParser's description of a program that the page needs.
    private struct Tool: Decodable { var command: Command }

    private struct Command: Decodable {
        var commandName: String
        var abstract: String?
        var discussion: String?
        var subcommands: [Command]?
        var arguments: [Argument]?
    }

    private struct Argument: Decodable {
        struct Name: Decodable {
            var kind: String
            var name: String
        }

        var kind: String
        var shouldDisplay: Bool
        var isOptional: Bool
        var isRepeating: Bool
        var names: [Name]?
        var valueName: String?
        var defaultValue: String?
        var allValues: [String]?
        var abstract: String?
    }

    let text: String
    let settings: String

    init() throws {
        let description = Data(Tenon._dumpHelp().utf8)
        let tool = try JSONDecoder().decode(Tool.self, from: description)
        text =
            """
            # Commands

            This page lists every command with its options and defaults.
            It is generated from the help texts: `tenon help COMMAND` prints the same.
            [JSON](JSON.md#exit-codes) explains the exit codes.

            Commands that talk to a cluster have these options:

            | Option | Meaning |
            |---|---|
            | `--endpoints <host:port,…>` | Addresses of one or more nodes. Default: `TENON_ENDPOINTS`, or the cluster in `./.tenon`. |
            | `--timeout <time>` | The longest time for a request: 500ms, 5s, 2m. |
            | `--certs <dir>` | The folder with the client's certificates. Default: `TENON_CERTS`, or those of your own local cluster. |
            | `--insecure` | Connect without TLS, to nodes on this machine that run with `tenon serve --insecure`. |

            """ + Self.sections(of: tool.command, after: []).joined()
        settings =
            """
            # Settings

            This page lists every setting of `tenon serve`. It is generated from the program.
            A setting comes from its flag, from its variable, or from the JSON file of `--config`, in this order.
            The flag of `name` is `--name`. The file may have comments, but an unknown key is an error.

            | Setting | Variable | Kind | Meaning |
            |---|---|---|---|

            """ + ServeSetting.all.map { Self.row(of: $0) }.joined()
    }

    private static func row(of setting: ServeSetting) -> String {
        "| `\(setting.name)` | `\(setting.variable)` | \(setting.kind) | "
            + "\(escaped(setting.help)) |\n"
    }

    private static func sections(of command: Command, after path: [String]) -> [String] {
        let path = path + [command.commandName]
        let subcommands = (command.subcommands ?? []).filter { $0.commandName != "help" }
        let own =
            path.count == 1 ? [] : [section(of: command, path.joined(separator: " "), path.count)]
        return own + subcommands.flatMap { sections(of: $0, after: path) }
    }

    private static func section(of command: Command, _ name: String, _ depth: Int) -> String {
        var parts = ["", "\(String(repeating: "#", count: min(depth, 4))) \(name)", ""]
        parts.append(command.abstract ?? "")
        parts += paragraphs(of: command.discussion ?? "")
        let hidden = common + (command.commandName == "serve" ? [] : ["insecure"])
        let arguments = (command.arguments ?? []).filter {
            $0.shouldDisplay && $0.names?.contains { hidden.contains($0.name) } != true
        }
        if !arguments.isEmpty {
            parts += ["", "| Argument | Meaning |", "|---|---|"] + arguments.map(row)
        }
        return parts.joined(separator: "\n") + "\n"
    }

    /// Options that the page explains once, or not at all.
    private static let common = ["help", "version", "endpoints", "timeout", "certs"]

    /// The text as paragraphs, and from the first indented line on as it stands.
    private static func paragraphs(of discussion: String) -> [String] {
        let all = discussion.trimmingCharacters(in: .newlines).split(separator: "\n\n")
        let isText = { (paragraph: Substring) in !paragraph.contains("\n  ") }
        let text = all.prefix(while: isText).flatMap { ["", escaped(String($0))] }
        let rest = all.drop(while: isText)
        return rest.isEmpty
            ? text : text + ["", "```text", rest.joined(separator: "\n\n"), "```"]
    }

    /// Text that neither ends a cell of a table nor begins a tag.
    private static func escaped(_ text: String) -> String {
        text.replacing("|", with: "\\|").replacing("<", with: "\\<")
    }

    private static func row(of argument: Argument) -> String {
        let value = argument.valueName ?? "value"
        let name = argument.names?.map { ($0.kind == "long" ? "--" : "-") + $0.name }
            .joined(separator: ", ")
        let usage =
            switch argument.kind {
            case "positional": "<\(value)>"
            case "flag": name ?? ""
            default: "\(name ?? "") <\(value)>"
            }
        var notes: [String] = []
        if let values = argument.allValues, !values.isEmpty {
            notes.append("Values: \(values.joined(separator: ", ")).")
        }
        if let standard = argument.defaultValue { notes.append("Default: `\(standard)`.") }
        if !argument.isOptional, argument.kind != "flag" { notes.append("Required.") }
        let text = ([argument.abstract ?? ""] + notes).joined(separator: " ")
        return "| `\(usage)` | \(escaped(text)) |"
    }
}
