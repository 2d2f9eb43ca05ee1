import TenonTransfer
import Testing

/// One table, as PostgreSQL 15 and MariaDB 10.11 write it.
@Suite struct DumpTests {
    private static let dumps: [(ReadOptions.Dialect, String)] = [
        (
            .postgres,
            "1\tal\tx\\ny\n2\tTotal\tC:\\\\new\n3\t c \t\\N\n4\t\"d\"\ta\\tb\\r\n5\t\t\\\\N\n"
        ),
        (
            .mysql,
            "1\tal\tx\\\ny\n2\tTotal\tC:\\\\new\n3\t c \t\\N\n4\t\"d\"\ta\\\tb\r\n5\t\t\\\\N\n"
        ),
        (
            .mysqlBatch,
            "1\tal\tx\\ny\n2\tTotal\tC:\\\\new\n3\t c \tNULL\n4\t\"d\"\ta\\tb\r\n5\t\t\\\\N\n"
        ),
        (
            .mysqlCSV,
            "1,\"al\",\"x\\\ny\"\n2,\"Total\",\"C:\\\\new\"\n3,\" c \",\\N\n"
                + "4,\"\\\"d\\\"\",\"a\tb\r\"\n5,\"\",\"\\\\N\"\n"
        ),
    ]

    private func read(
        _ text: String, as dialect: ReadOptions.Dialect?,
        _ more: (inout ReadOptions) -> Void = { _ in }
    ) -> Reading {
        Reading(text) {
            $0.key = "1"
            $0.hasHeader = false
            $0.dialect = dialect
            more(&$0)
        }
    }

    @Test(arguments: dumps)
    func `a named dialect gives the cells of the database`(
        dialect: ReadOptions.Dialect, text: String
    ) {
        read(text, as: dialect) { $0.accepted = [.invisibleCharacters] }.expectClean(
            #"1={"1":"1","2":"al","3":"x\ny"}"#, #"2={"1":"2","2":"Total","3":"C:\\new"}"#,
            #"3={"1":"3","2":" c ","3":null}"#, #"4={"1":"4","2":"\"d\"","3":"a\tb\r"}"#,
            #"5={"1":"5","2":"","3":"\\N"}"#)
    }

    @Test(arguments: dumps)
    func `a dump without its dialect stops at the first escape`(
        dialect: ReadOptions.Dialect, text: String
    ) {
        let reading = read(text, as: nil)
        reading.expectDoubt(line: 1, "--dialect \(dialect.rawValue)")
        #expect(reading.undoubted == 0)
    }

    @Test func `the CSV of PostgreSQL tells NULL from an empty text`() {
        read("1,,\"\"\n2, c ,\"x\ny\"\"\"\n3,C:\\new\\,\\N\n", as: .postgresCSV).expectClean(
            #"1={"1":"1","2":null,"3":""}"#, #"2={"1":"2","2":" c ","3":"x\ny\""}"#,
            #"3={"1":"3","2":"C:\\new\\","3":"\\N"}"#)
    }

    @Test(arguments: ["id\tmemo\n1\t\\N\n", "id,memo\n1,\\N\n", "id\tmemo\n1\tNULL\n"])
    func `a NULL is never stored as text unasked`(text: String) {
        Reading(text) { $0.key = "id" }.expectDoubt(line: 2, "--dialect postgres")
        #expect(Reading(text) { ($0.key, $0.dialect) = ("id", .quoted) }.doubts == [])
    }

    @Test func `a damaged dump is refused with the cause`() {
        read("1\t100\n2\t95", as: .postgres).expectError(line: 2, "cut")
        read("1\ta\tb\n2\tb\n", as: .postgres).expectError(line: 2, "3 columns")
        read("1\tC:\\data\n", as: .postgres).expectError(line: 1, "no such escape")
        read("1\t\\N\n", as: .postgres) { $0.value = "2" }.expectError(line: 1, "is NULL")
        read("1\ta\n\\N\t\\N\n", as: .postgres).expectError(line: 2, "is empty")
        read("1\ta\r\n", as: .mysql).expectDoubt(line: 1, "carriage return")
        read("1\ta\r\n", as: .mysql) { ($0.value, $0.trims) = ("2", true) }.expectClean("1=a")
    }

    @Test(arguments: [
        ("--\n-- PostgreSQL database dump\n--\n", "--dialect postgres"),
        ("PGDMP\u{1}", "--dialect postgres"), ("toc.dat\0", "--dialect postgres"),
        ("-- MySQL dump 10.13\n", "--dialect mysql"),
    ])
    func `a script or an archive is refused with the way to a table`(text: String, words: String) {
        Reading(text).expectError(line: nil, words)
    }
}
