package import TenonCore
import TenonText

/// The frame and the parts of a page that has no scripts, loads nothing, and prints well.
package enum ReportPage {
    /// The colour of a result. Words always say the same, for printers without colour.
    package enum Tone: String, Sendable { case good, warn, bad, plain }

    /// Returns the whole document.
    package static func html(
        kind: String, title: String, subtitle: String, body: [Markup], footer: Markup
    ) -> String {
        let page: Markup = """
            <!doctype html>
            <html lang="en"><head><meta charset="utf-8">
            <meta name="viewport" content="width=device-width, initial-scale=1">
            <meta http-equiv="Content-Security-Policy"
              content="default-src 'none'; style-src 'unsafe-inline'">
            <title>\(title) · Tenon \(kind)</title>
            <style>\(style)</style></head><body>
            <header><p class="kind">Tenon \(kind)</p><h1>\(title)</h1>
            <p class="note">\(subtitle)</p></header>
            <main>\(body)</main>
            <footer>\(footer)</footer></body></html>

            """
        return page.text
    }

    /// Returns a section; empty if all parts are empty.
    package static func section(_ title: String, _ parts: Markup...) -> Markup {
        parts.allSatisfy(\.text.isEmpty) ? "" : "<section><h2>\(title)</h2>\(parts)</section>"
    }

    /// Returns a result in a coloured frame.
    package static func badge(_ text: String, _ tone: Tone) -> Markup {
        "<span class=\"badge \(tone.rawValue)\">\(text)</span>"
    }

    /// Returns a list; empty without items.
    package static func list(_ items: [String]) -> Markup {
        let lines: [Markup] = items.map { "<li>\($0)</li>" }
        return items.isEmpty ? "" : "<ul>\(lines)</ul>"
    }

    /// Returns names with their values; empty without any.
    package static func facts(_ facts: [(name: String, value: String)]) -> Markup {
        let lines: [Markup] = facts.map { "<dt>\($0.name)</dt><dd>\($0.value)</dd>" }
        return facts.isEmpty ? "" : "<dl>\(lines)</dl>"
    }

    /// Returns a time such as `2026-01-31 08:15:00 UTC`.
    package static func text(of time: WallTime) -> String {
        time.secondsText.replacing("T", with: " ").replacing("Z", with: " UTC")
    }

    private static let style: Markup = """
        * { box-sizing: border-box; margin: 0; print-color-adjust: exact; }
        html { background: #fff; color: #1c2321; font: 15px/1.5 Inter, system-ui, sans-serif; }
        body { max-width: 900px; margin: auto; padding: 2.6rem 20px; overflow-wrap: break-word; }
        h1 { font-size: 1.9rem; line-height: 1.25; letter-spacing: -.02em; margin: .2rem 0; }
        h2 { font-size: 1.15rem; break-after: avoid; }
        a { color: inherit; }
        code { font: .9em/1.5 ui-monospace, monospace; white-space: pre-wrap; }
        code, dd { overflow-wrap: anywhere; }
        section, footer { margin-top: 2rem; }
        section > * + *, footer > * + * { margin-top: .6rem; }
        footer { padding-top: 1rem; border-top: 1px solid #d9d7d0; font-size: .87rem; }
        .note, dt, th, footer { color: #545c58; }
        .kind { color: #0b7a70; font-weight: 600; }
        .good { --tone: #176b45; --bed: #e4f3ea; } .warn { --tone: #855200; --bed: #fcf0d7; }
        .bad { --tone: #ac2b1f; --bed: #fce8e4; } .plain { --tone: #545c58; --bed: #efeee9; }
        .badge { padding: .1rem .6rem; border-radius: 1rem; background: var(--bed);
          color: var(--tone); font-size: .85rem; font-weight: 600; white-space: nowrap; }
        h2 .badge { margin-left: .5rem; vertical-align: .1rem; }
        .verdict { margin-top: 1.4rem; padding: .9rem 1.2rem; border: 1px solid var(--tone);
          border-radius: 10px; background: var(--bed); }
        .verdict strong { color: var(--tone); font-size: 1.5rem; }
        .figures { display: grid; grid-template-columns: repeat(4, 1fr); gap: .7rem;
          margin-top: .7rem; }
        .figures p { padding: .8rem 1rem; border: 1px solid #d9d7d0; border-radius: 10px;
          font-size: .85rem; }
        .figures b { display: block; font-size: 1.7rem; color: var(--tone, inherit); }
        .evidence { font-size: .87rem; color: #545c58; break-before: avoid; }
        .evidence code { display: inline-block; }
        .scroll { overflow-x: auto; }
        svg { display: block; width: 100%; min-width: 640px; height: auto; }
        table { width: 100%; border-collapse: collapse; font-size: .93rem; }
        th, td { padding: .35rem 1rem .35rem 0; text-align: left; vertical-align: baseline; }
        th { font-size: .85rem; font-weight: 500; }
        td { border-top: 1px solid #e3e1da; max-width: 34rem; }
        td:first-child { font-weight: 550; }
        dl { display: grid; grid-template-columns: minmax(7rem, 24%) 1fr; gap: .2rem 1rem;
          font-size: .93rem; }
        ul { padding-left: 1.2rem; }
        @media screen and (max-width: 640px) { .figures { grid-template-columns: 1fr 1fr; } }
        @page { margin: 16mm;
          @bottom-right { content: counter(page) " / " counter(pages); font: 8pt sans-serif; } }
        @media print {
          html { font-size: 9.5pt; }
          body { max-width: none; padding: 0; }
          a { text-decoration: none; }
          td { max-width: 28rem; }
          .scroll { overflow: visible; }
          section, footer, tr, .figures { break-inside: avoid; }
        }
        """
}
