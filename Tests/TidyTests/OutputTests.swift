import Testing

/// Users' text reaches a terminal only through `TerminalText`.
@Suite("How commands write")
struct OutputTests {
    private let tools = SourceTree.sources.filter {
        $0.path.hasPrefix("Sources/Tools/") && $0.module != "TenonTerminal"
    }

    @Test func `commands print with the function of TenonTerminal, which escapes`() {
        let others = tools.filter { !$0.imports.contains { $0.module == "TenonTerminal" } }
        for place in others.places(of: #"(?<![.\w])print\("#) {
            Issue.record("\(place): import TenonTerminal")
        }
    }

    @Test func `only TenonTerminal writes to standard output and standard error`() {
        let pattern = #"Swift\.print|FileHandle\.standard[OE]|\bf?puts\(|write\(\s*STD(OUT|ERR)"#
        for place in tools.places(of: pattern) {
            Issue.record("\(place): use print, Console or OutputStream")
        }
    }

    @Test func `no command has a flag --json of its own`() {
        for place in tools.places(of: #"var json(: Bool)? = false"#) {
            Issue.record("\(place): use Output")
        }
    }

    @Test func `the gateway escapes what it prints`() {
        let gateway = SourceTree.sources.filter { $0.path.hasPrefix("Sources/Gateway/") }
        for place in gateway.places(of: #"(?<![.\w])print\((?!TerminalText|$)"#) {
            Issue.record("\(place): use TerminalText")
        }
    }
}
