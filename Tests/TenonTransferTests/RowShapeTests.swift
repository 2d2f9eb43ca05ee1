import TenonCore
import TenonTransfer
import Testing

/// Rows that differ from the other rows of their file.
@Suite struct RowShapeTests {
    private static let payments =
        "date,text,channel,amount\n2026-01-01,Tea,card,1.50\n2026-01-02,Rent,bank,700.00\n"
        + "2026-01-03,Tea,card,2.25\n2026-01-04,Bus,cash,-3.00\n"

    private func read(_ text: String, _ more: (inout ReadOptions) -> Void = { _ in }) -> Reading {
        Reading(text) {
            ($0.key, $0.value) = (String(text.prefix { $0 != "," }), "amount")
            more(&$0)
        }
    }

    @Test(arguments: [
        "Transactions Total,,,10.00", "Kontostand,--,--,10.00", "共4笔,,,10.00",
        "Date downloaded 01/24/2026 10:28 am,,,", "Итого,all,,700.75", "Alle Angaben ohne Gewähr",
    ])
    func `a footer in any language is skipped, but its own number needs consent`(row: String) {
        let reading = read(Self.payments + row)
        #expect(reading.records.count == 4 && reading.errors == [])
        #expect(reading.warnings.count == 1 && reading.warnings[0].contains("--no-skip-notes"))
        let isLoss = row.hasSuffix("10.00")
        #expect(reading.doubts.count == (isLoss ? 1 : 0))
        let skipping = read(Self.payments + row) { $0.skipsNotes = true }
        #expect(skipping.records.count == 4)
        skipping.expectNote(line: 6, " is a ")
        let wanted = read(Self.payments + row) { ($0.skipsNotes, $0.isRagged) = (false, true) }
        #expect(wanted.records.count == 5 && wanted.warnings == [])
    }

    @Test(arguments: [
        ("Pending,Tea,,4.00", "lacks 1"), ("2026-01-31,Closing balance,,80.00", "\"channel\""),
        ("2026-01-31,All,all,700.75", "sum of the rows"), ("Tag,Text,Weg,Betrag", "header"),
    ])
    func `a row that can be a payment is doubted before its record`(row: String, words: String) {
        for skipsNotes in [nil, true] {
            let reading = read(Self.payments + row) { $0.skipsNotes = skipsNotes }
            #expect(reading.records.count == 5)
            reading.expectDoubt(line: 6, words)
            #expect(reading.undoubted == 4)
        }
    }

    @Test func `the option skips a total that has no sure sign`() {
        let file = "name,city,amount\nAl,Oslo,10\nBo,Rome,25\nCy,Bern,31\nEverybody,,66\n"
        read(file).expectDoubt(line: 5, "use --skip-notes")
        read(file) { $0.skipsNotes = true }.expect("Al=10", "Bo=25", "Cy=31")
    }

    @Test func `a second header is skipped only if its columns are the same`() {
        read(Self.payments + "date,amount,text,channel\n").expectError(line: 6, "--skip-lines 5")
        let joined = read(Self.payments + "\u{FEFF}Date,Text,Channel,Amount\n")
        #expect(joined.records.count == 4)
        joined.expectNote(line: 6, "repeated header")
    }

    @Test func `a cut cell is refused, and a needless delimiter is doubted`() {
        let start = "ref,payee,amount,note\nr1,Tea,1.00,\nr2,Tea,2.00,\n"
        for row in ["r3,Rent,1,200.00,", "r3,ACME CO.,LTD,348.00,"] {
            read(start + row).expectError(line: 4, "--ragged")
            let accepted = read(start + row) { $0.isRagged = true }
            #expect(accepted.records.count == 3 && accepted.errors + accepted.doubts == [])
        }
        let needless = read(start + "r3,Rent,3.00,May,")
        needless.expect("r1=1.00", "r2=2.00", "r3=3.00")
        needless.expectDoubt(line: 4, "more cells")
    }

    @Test func `a missing cell is refused, also among rows that omit their empty end`() {
        read("ref,amount,balance,note\nr1,1.00,1.00,late\nr2,2.00,3.00\nr3,6.00,late\n")
            .expectError(line: 4, "seems to be missing")
    }

    @Test func `a short row passes only if no cell can have moved, and the file goes on`() {
        let start = "ref,amount,fee,note\nr1,10.00,1.00,late\n"
        read(start + "r2,20.00,2.00\n").expectClean("r1=10.00", "r2=20.00")
        read(start + "r2,2.00\n").expectDoubt(line: 3, "confirm")
        read(start + "r2,20.00,2").expectDoubt(line: 3, "probably cut")
        read(Self.payments + "2026-01-05,Tea,card,95").expectDoubt(line: 6, "probably cut")
        #expect(read(Self.payments + "2026-01-05,Tea,card,95.00").doubts == [])
    }

    @Test func `a last record waits until the next piece shows whether it is a balance`() throws {
        var options = ReadOptions()
        (options.key, options.value) = ("ref", "amount")
        var reader = RecordReader(options)
        let rows = (0..<4_000).map { "r\($0),Tea,card,1.50\n" }.joined()
        let first = try reader.read(
            Array("ref,text,channel,amount\n\(rows)r4000,Balance,,9.00\n".utf8))
        #expect(first.count == 4_000)
        let last = try reader.read([])
        let isDoubtFirst = if case .doubt(_, line: 4_002)? = last.first { true } else { false }
        #expect(isDoubtFirst && last.count == 2, "\(last)")
    }

    @Test func `shifts that are frequent do not look usual`() {
        let rows = (1...40).map { $0 % 4 == 0 ? "r\($0),Tea,2.00," : "r\($0),Rent,1,200.00," }
        let reading = read("ref,payee,amount,note\n" + rows.joined(separator: "\n"))
        #expect(reading.errors.count == 30 && reading.pairs.allSatisfy { $0.hasSuffix("=2.00") })
    }

    @Test(arguments: ["Al,1,200.00,", "Al,12,50,", "ACME CO.,LTD,348.00,"])
    func `a shift in every row is named once`(cells: String) {
        let file = "ref,payee,amount,note\n" + (1...6).map { "r\($0),\(cells)\n" }.joined()
        #expect(read(file).warnings.count == 1)
        read(file).expectDoubt(line: 2, "more cells than the header")
        #expect(read(file) { $0.isRagged = true }.warnings == [])
    }

    @Test func `rows between two stray quotes are named, and an address is not`() {
        let start = "ref,payee,amount,note\nr1,Tea,1.00,\n"
        let file = start + "r2,\"Best,2.00,\r\nr3,Tea,3.00\n\nr4,TV 55\",4.00,\n"
        read(file).expectDoubt(line: 3, "--dialect plain")
        read(file) { $0.dialect = .plain }.expect("r1=1.00", "r2=2.00", "r3=3.00", "r4=4.00")
        #expect(read(file) { $0.dialect = .quoted }.warnings == [])
        #expect(read(start + "r2,\"Al, Jr.\nElm St 1, Oslo\",2.00,\n").warnings == [])
        read("ref,amount\nr1,\"1\nr2,2\"\n").expectDoubt(line: 2, "further rows")
    }

    @Test func `a skipped first row is not also called a record`() {
        let file = Self.payments.replacing("amount\n", with: "amount\nOpening balance,,,9.00\n")
        #expect(read(file).records.count == 4 && read(file).warnings.count == 1)
        read(file).expectDoubt(line: 2, "like a note")
    }

    @Test func `many odd rows are counted, and the last ones are named`() {
        let rows = (1...750).map { $0 % 30 == 0 ? "r\($0),,,1" : "r\($0),Tea,card,0.25" }
        let reading = read("ref,text,channel,amount\n" + rows.joined(separator: "\n"))
        #expect(reading.records.count == 750 && reading.warnings.count == 21)
        reading.expectDoubt(line: 751, ": 5, the last in the lines 631, 661, 691, 721, 751")
    }

    @Test(arguments: Damage.allCases)
    func `a statement with a damaged row is read right, or the row stops the import`(damage: Damage)
    {
        var random = SeededGenerator(seed: 92)
        for _ in 0..<12 {
            let statement = GeneratedStatement(&random)
            let clean = statement.read(statement.lines)
            #expect(clean.records.count == statement.rows.count && clean.errors == [])
            #expect(
                clean.warnings.allSatisfy { $0.contains("missing cells at the end") }, "\(clean)")
            let (lines, line) = statement.damaged(by: damage, &random)
            let reading = statement.read(lines)
            let isNamed = (reading.errors + reading.doubts).contains {
                $0.hasPrefix("line \(line): ")
            }
            #expect(
                isNamed || reading.records == clean.records && reading.errors == [],
                "line \(line) of \(lines.joined(separator: "\n"))")
        }
    }
}
