import TenonCore
import TenonTransfer

/// The ways in which a row of a statement goes wrong.
enum Damage: CaseIterable {
    case delimiterInPayee, delimiterInAmount, missingCell, cutRow
    case total, balance, disclaimer, repeatedHeader, reorderedHeader, foreignHeader
}

/// A bank statement of a random layout. Its rows are right, but some are odd.
struct GeneratedStatement {
    private static let header = ["ref", "date", "payee", "amount", "balance", "note"]
    private static let payees = ["Aldi", "TOTAL", "茶馆", "7-Eleven", "Müller & Söhne", "Rent May"]
    private static let labels = ["Closing balance", "Saldo", "共计", "Итого", "Sum of 12 payments"]

    private(set) var rows: [[String]] = []
    private var cents: [Int] = []
    private let delimiter: String
    private let key: String
    /// Whether an empty note has no delimiter, and whether each line ends with one.
    private let omitsEmptyEnd: Bool
    private let endsWithDelimiter: Bool

    init(_ random: inout SeededGenerator) {
        delimiter = random.below(3) == 0 ? ";" : ","
        key = random.below(2) == 0 ? "ref" : "date"
        let ending = random.below(3)
        (omitsEmptyEnd, endsWithDelimiter) = (ending == 0, ending == 1)
        let (prefix, notesIn10) = (Self.pick(["", "r", "INV-"], &random), random.below(4))
        var balance = 5_000
        // Some statements are longer than the sample.
        for number in 0..<Self.pick([4, 5, 8, 12, 30, 130], &random) {
            cents.append(Int(random.below(90_000)) - 45_000)
            balance += cents[number]
            rows.append([
                "\(prefix)\(1_001 + number)", "2026-\(1 + number / 28)-\(1 + number % 28)",
                Self.pick(Self.payees, &random), amount(cents[number]), amount(balance),
                random.below(10) < notesIn10 ? "paid late" : "",
            ])
        }
    }

    var lines: [String] { ([Self.header] + rows).map(line) }

    func read(_ lines: [String]) -> Reading {
        Reading(lines.joined(separator: "\n") + "\n") { ($0.key, $0.value) = (key, "amount") }
    }

    /// Returns the lines with one damaged or further row, and the number of its line.
    func damaged(by damage: Damage, _ random: inout SeededGenerator) -> ([String], Int) {
        var place = Int(random.below(UInt64(rows.count)))
        var (row, isFurther) = (rows[place], false)
        func further(_ cells: [String]) {
            (row, isFurther) = (cells, true)
            place = random.below(2) == 0 ? rows.count : place + 1
        }
        let label = Self.pick(Self.labels, &random)
        switch damage {
        case .delimiterInPayee: row[2] = "ACME CO.\(delimiter)LTD"
        case .delimiterInAmount: row[3] = "1\(delimiter)\(amount(20_000))"
        case .missingCell: row.remove(at: Int(random.below(5)))
        case .cutRow: row = Array(row.prefix(1 + Int(random.below(3))))
        case .total:
            further([label, label, "all", "", "", ""])
            row[3] = amount(cents[..<place].reduce(0, +))
        case .balance: further([label, "", "", "", amount(123_456), ""])
        case .disclaimer: further(["No warranty", " ask your bank", "", "", "", ""])
        case .repeatedHeader: further(Self.header.map { $0.uppercased() })
        case .reorderedHeader: further(Self.header.reversed())
        case .foreignHeader: further(["Nr", "Tag", "Name", "Betrag", "Saldo", "Notiz"])
        }
        var lines = lines
        lines.replaceSubrange(place + 1..<place + (isFurther ? 1 : 2), with: [line(row)])
        return (lines, place + 2)
    }

    private func line(_ cells: [String]) -> String {
        cells.dropLast(omitsEmptyEnd && cells.last == "" ? 1 : 0).joined(separator: delimiter)
            + (endsWithDelimiter ? delimiter : "")
    }

    private func amount(_ cents: Int) -> String {
        "\(cents < 0 ? "-" : "")\(abs(cents) / 100)\(delimiter == ";" ? "," : ".")"
            + String(100 + abs(cents) % 100).dropFirst()
    }

    private static func pick<Item>(_ items: [Item], _ random: inout SeededGenerator) -> Item {
        items[Int(random.below(UInt64(items.count)))]
    }
}
