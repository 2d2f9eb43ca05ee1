import TenonDrills
import TenonReports

/// The SVG drawing of a drill, with one row for each city. Equal reports give equal drawings.
struct DrillPicture {
    let report: DrillReport

    private static let width = 860
    /// The horizontal extent of the bars.
    private static let bars = 150..<840
    private static let top = 34
    private static let rowHeight = 52
    private static let ink = (text: "#1c2321", note: "#545c58", good: "#176b45", bad: "#ac2b1f")
    private static let fill = (served: "#bfe0d6", paused: "#b3402e", fault: "#f1efe8")

    /// The rows, for a page that states the results itself.
    var inline: Markup { svg(width: Self.width, height: rowsHeight, rows) }

    /// The results and the rows, as a file of its own.
    var file: String {
        let colour = report.verdict == .passed ? Self.ink.good : Self.ink.bad
        var head = [
            label(cut(report.subject, to: 60), 0, 22, size: 20, isBold: true),
            label(
                report.verdict.title, Self.bars.upperBound, 22, size: 20, colour,
                isBold: true, anchor: "end"),
        ]
        for (place, figure) in report.headlines.enumerated() {
            let left = place * 220
            let colour = figure.isBad ? Self.ink.bad : Self.ink.text
            head += [
                label(figure.name, left, 58),
                label(figure.value, left, 87, size: 26, colour, isBold: true),
                label(figure.note, left, 106, Self.ink.note),
            ]
        }
        let parts: [Markup] = [
            "<rect width=\"100%\" height=\"100%\" rx=\"10\" fill=\"#fff\"/>",
            "<g transform=\"translate(28 22)\">\(head)</g>",
            "<g transform=\"translate(28 152)\">\(rows)</g>",
        ]
        return svg(width: Self.width + 36, height: 164 + rowsHeight, parts).text + "\n"
    }

    /// The cities with keys of the drill, and then the other cities.
    private var cities: [String] {
        let loaded = report.timeLine?.rows.map(\.city) ?? []
        let all = Set(report.cluster?.nodes.compactMap(\.city) ?? [])
        return all.isDisjoint(with: loaded) ? loaded : loaded + all.subtracting(loaded).sorted()
    }

    private var bottom: Int { Self.top + cities.count * Self.rowHeight }
    private var rowsHeight: Int { report.timeLine == nil ? 0 : bottom + 54 }

    private var rows: [Markup] {
        guard let line = report.timeLine else { return [] }
        let from = position(0)
        let to = position(line.repairedAt)
        let fault = "Fault, \(DrillReport.text(seconds: line.repairedAt))"
        var parts = [
            box(from, 0, to - from, bottom, Self.fill.fault),
            box(from, 0, 1, bottom, Self.ink.note),
            label(fault, min(from + 8, Self.width - 100), 18, isBold: true),
        ]
        parts.append(label("Keys first led by", 0, 18, Self.ink.note))
        for (place, city) in cities.enumerated() {
            let top = Self.top + place * Self.rowHeight
            parts += [
                label(cut(city, to: 16), 0, top + 14, size: 14, isBold: true),
                label(cut(fate(of: city), to: 21), 0, top + 31, Self.ink.note),
            ]
            parts +=
                line.rows.first { $0.city == city }.map { bar($0, top: top) }
                ?? [
                    label("none", Self.bars.lowerBound, top + 16, Self.ink.note)
                ]
        }
        return parts + axis(line.span) + legend
    }

    /// Names the part of a city's nodes that the fault has hit.
    private func fate(of city: String) -> String {
        let nodes = report.cluster?.nodes.filter { $0.city == city } ?? []
        guard !nodes.isEmpty else { return "" }
        let down = nodes.count { report.lostNodes.contains($0.name) }
        if down == nodes.count { return "whole city hit" }
        return down == 0 ? "not hit" : "\(down) of \(nodes.count) nodes hit"
    }

    private func bar(_ row: TimeLine.Row, top: Int) -> [Markup] {
        var parts = [box(Self.bars.lowerBound, top, Self.bars.count, 24, Self.fill.served)]
        let pauses = row.pauses.map { position($0.lowerBound)..<position($0.upperBound) + 1 }
        var labelled: [Int] = []
        for (pause, extent) in zip(row.pauses, pauses) {
            parts.append(box(extent.lowerBound, top, max(2, extent.count), 24, Self.fill.paused))
            // The line at the start of the fault must not cross the text.
            let start = pause.contains(0) ? position(0) : extent.lowerBound
            let left = min(start + 4, Self.width - 100)
            guard labelled.allSatisfy({ abs($0 - left) > 100 }) else { continue }
            labelled.append(left)
            let text = "paused \(DrillReport.text(seconds: pause.seconds))"
            parts.append(label(text, left, top + 39, Self.ink.bad))
        }
        let ends = row.leaders.dropFirst().map { position($0.at) } + [Self.bars.upperBound]
        for (leader, end) in zip(row.leaders, ends) {
            let start = position(leader.at)
            let left = pauses.first { $0.contains(start) }?.upperBound ?? start
            let room = left..<left + 10 + 7 * leader.node.count
            if left == start, start > Self.bars.lowerBound + 8 {
                parts.append(box(start, top, 2, 24, "#fff"))
            }
            guard room.upperBound <= end, !pauses.contains(where: room.overlaps) else { continue }
            parts.append(label(leader.node, left + 7, top + 16))
        }
        return parts
    }

    private func axis(_ span: Range<Double>) -> [Markup] {
        let steps = [1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1_800]
        let step = steps.first { span.seconds / Double($0) <= 10 } ?? 3_600
        let ticks = stride(from: 0, through: Int(span.upperBound), by: step).flatMap { second in
            let left = position(Double(second))
            let text = step < 60 ? "\(second) s" : "\(second / 60) min"
            return [
                box(left, bottom, 1, 5, Self.ink.note),
                label(text, left, bottom + 19, Self.ink.note, anchor: "middle"),
            ]
        }
        return [box(Self.bars.lowerBound, bottom, Self.bars.count, 1, "#b9b7b0")] + ticks
    }

    private var legend: [Markup] {
        let left = Self.bars.lowerBound
        let top = bottom + 36
        let hasLeaders = report.timeLine?.rows.contains { !$0.leaders.isEmpty } == true
        let served = "writes are acknowledged" + (hasLeaders ? " by the named leader" : "")
        return [
            box(left, top, 12, 12, Self.fill.paused),
            label("a tablet acknowledges no write", left + 18, top + 10, Self.ink.note),
            box(left + 240, top, 12, 12, Self.fill.served),
            label(served, left + 258, top + 10, Self.ink.note),
        ]
    }

    private func position(_ time: Double) -> Int {
        let span = report.timeLine?.span ?? 0..<1
        let share = (time - span.lowerBound) / max(0.001, span.seconds)
        return Self.bars.lowerBound + Int(Double(Self.bars.count) * min(1, max(0, share)))
    }

    // MARK: Elements

    private func svg(width: Int, height: Int, _ parts: [Markup]) -> Markup {
        let pauses = (report.timeLine?.rows ?? []).map { row in
            let longest = row.pauses.first.map {
                "paused " + DrillReport.text(seconds: $0.seconds)
            }
            return "\(row.city): \(longest ?? "no pause")"
        }
        let description: String = ([report.subject] + pauses).joined(separator: ". ")
        return """
            <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 \(width) \(height)" \
            width="\(width)" height="\(height)" font-family="Inter, system-ui, sans-serif" \
            role="img" aria-label="\(description)">
            \(parts)
            </svg>
            """
    }

    private func box(_ left: Int, _ top: Int, _ width: Int, _ height: Int, _ fill: String) -> Markup
    {
        """
        <rect x="\(left)" y="\(top)" width="\(width)" height="\(height)" fill="\(fill)"/>
        """
    }

    private func label(
        _ text: String, _ left: Int, _ baseline: Int, size: Int = 12,
        _ colour: String = DrillPicture.ink.text, isBold: Bool = false, anchor: String = "start"
    ) -> Markup {
        """
        <text x="\(left)" y="\(baseline)" font-size="\(size)" font-weight="\(isBold ? 600 : 400)" \
        fill="\(colour)" text-anchor="\(anchor)">\(text)</text>
        """
    }

    private func cut(_ text: String, to count: Int) -> String {
        text.count > count ? text.prefix(count - 1) + "…" : text
    }
}
