/// The result of a drill as JUnit XML: one suite with one test case.
///
/// The first two lines and the last line enclose the suite. `deploy/drills/all` relies on this to
/// join several files.
package struct JUnitReport: Sendable {
    /// The name of the test case.
    package var name: String
    /// The verdict; nil if an error has ended the drill.
    package var verdict: DrillVerdict?
    /// The reason for every result but a pass.
    package var message = "the drill did not finish"
    /// The report for a person.
    package var output = ""
    /// The duration of the drill.
    package var seconds = 0.0

    /// Creates the report of a drill that has not finished.
    package init(name: String) { self.name = name }

    /// The text of the file. JUnit has no inconclusive result, so such a case is *skipped*.
    package var xml: String {
        let name = JUnitReport.escaped(name)
        let time = DrillReport.rounded(seconds)
        return """
            <?xml version="1.0" encoding="UTF-8"?>
            <testsuites>
            <testsuite name="\(name)" tests="1" failures="\(verdict == .failed ? 1 : 0)" \
            errors="\(verdict == nil ? 1 : 0)" skipped="\(verdict == .inconclusive ? 1 : 0)" \
            time="\(time)">
            <testcase classname="tenon.drill" name="\(name)" time="\(time)">\(result)
            <system-out>\(JUnitReport.escaped(output))</system-out>
            </testcase>
            </testsuite>
            </testsuites>

            """
    }

    private var result: String {
        let message = JUnitReport.escaped(message)
        return switch verdict {
        case .passed: ""
        case .failed: "<failure message=\"\(message)\"/>"
        case .inconclusive: "<skipped message=\"inconclusive: \(message)\"/>"
        case nil: "<error message=\"\(message)\"/>"
        }
    }

    /// Returns text for an attribute or an element. Replaces the characters that XML 1.0 forbids.
    private static func escaped(_ text: String) -> String {
        text.unicodeScalars.map { scalar in
            switch scalar {
            case "&", "<", ">", "\"", "\t", "\n", "\r": "&#\(scalar.value);"
            case "\0"..<" ", "\u{FFFE}", "\u{FFFF}": "\u{FFFD}"
            default: String(scalar)
            }
        }.joined()
    }
}
