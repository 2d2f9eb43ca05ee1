import TenonCore
import TenonTransfer
import Testing

@Suite struct OrdinaryFileTests {
    private static let forms: [String] = [
        "key,value\na,1.50\nb,张\n", "key,value\r\na,1.50\r\nb,张\r\n", "key,value\ra,1.50\rb,张\r",
        "key,value\r\na,1.50\nb,张", "\u{FEFF}key,value\na,1.50\nb,张\n\n\n",
        "key;value\na;1.50\n;\n  \nb;张\n;\n", "sep=;\nkey;value\na;1.50\nb;张\n",
        "Value |KEY \n1.50|a\n张|b\n", "key, value\na, 1.50\nb, \"张\"\n",
        "Accounts; all\n\nkey,value,\na,1.50,\nb,张,\n", "Accounts,\n,\nkey,value\na,1.50\nb,张\n",
        "key,value\na,1.50\nkey,value\nb,张\n", "\"a\",\"1.50\"\n\"b\",\"张\"\n",
        "a\t1.50\nb\t张\n", "a\t1.50\r\nb\t张\r\n", "a\t1.50\rb\t张\r", "\u{FEFF}a\t1.50\nb\t张\n",
        "a\t1.50\n\t\nb\t张\n\n", "\"a\"\t\"1.50\"\n\"b\"\t\"张\"\n", "key\tvalue\na\t1.50\nb\t张",
        "{\"key\":\"a\",\"value\":1.50}\r\n\r\n{\"value\":\"张\",\"key64\":\"Yg==\"}\r",
        "\u{FEFF}[{\"key\":\"a\",\"value\":1.50},\n {\"key\":\"b\",\n\"value\":\"张\"}]",
        "{\n\t\"key\":\"a\",\"value\":1.50\n}\n{\n\t\"key\":\"b\",\"value\":\"张\"\n}\n",
    ]

    private func utf16(_ text: String, bigEndian: Bool = false) -> [UInt8] {
        text.utf16.flatMap { unit -> [UInt8] in
            let pair = [UInt8(unit & 255), UInt8(unit >> 8)]
            return bigEndian ? pair.reversed() : pair
        }
    }

    @Test(arguments: forms)
    func `each form gives the same records, also in UTF-16`(text: String) {
        Reading(text).expect("a=1.50", "b=张")
        for form in [text, text.hasPrefix("\u{FEFF}") ? text : "\u{FEFF}" + text] {
            Reading(bytes: utf16(form)).expect("a=1.50", "b=张")
            Reading(bytes: utf16(form, bigEndian: true)).expect("a=1.50", "b=张")
        }
    }

    @Test func `another encoding needs its name`() {
        let file = Array("key,value\na,".utf8) + [0xD5, 0xC5, 0x81, 0x5C, 10]
        Reading(bytes: file) { $0.encoding = "gb18030" }.expect("a=张乗")
        Reading(bytes: file).expectError(line: 2, "--encoding")
        Reading(bytes: file.dropLast(2)) { $0.encoding = "gb18030" }.expectError(
            line: 2, "encoding")
        Reading("a,1") { $0.encoding = "klingon" }.expectError(line: nil, "iconv")
        Reading("key,value\na,be") { $0.encoding = "cp1258" }.expect("a=be")
        Reading(bytes: [0x50, 0x4B, 3, 4, 0]).expectError(line: nil, "save the table as CSV")
    }

    @Test func `a file in UTF-8 is not garbled in silence by another encoding`() {
        let long = "key,value\na,\(String(repeating: "x", count: 70_000))\nb,1\nc,"
        for (start, line) in [("key,value\na,", 2), (long, 4)] {
            Reading(start + "上海浦东发展银行") { $0.encoding = "gb18030" }
                .expectError(line: line, "omit --encoding")
            Reading(start + "Köln") { $0.encoding = "windows-1252" }
                .expectDoubt(line: line, "omit --encoding")
        }
        Reading("key,value\na,ö\n") { ($0.encoding, $0.accepted) = ("latin1", [.encoding]) }
            .expectClean("a=Ã¶")
        let right = Array("key,value\na,".utf8) + [0xC3, 0xB6, 0xD5, 0xC5]
        #expect(Reading(bytes: right) { $0.encoding = "gb18030" }.warnings == [])
        #expect(Reading("key,value\na,Köln") { $0.encoding = "utf-8" }.warnings == [])
    }

    @Test func `options choose the columns, and numbers keep their digits`() {
        let table = "List by,id\nid,sum,note\n007,12345678901234567890.10,\"a,\"\"b\"\"\nc\"\n"
        Reading(table) { $0.key = "ID" }
            .expect(#"007={"id":"007","sum":"12345678901234567890.10","note":"a,\"b\"\nc"}"#)
        Reading(table) { ($0.key, $0.value) = ("id", "note") }.expect("007=a,\"b\"\nc")
        Reading("x,7,y\n") { ($0.key, $0.value) = ("2", "3") }.expect("7=y")
        let array = #"[{"id": 9007199254740993, "n": [1.10, "}\"", 1e400]}]"#
        Reading(array) { $0.key = "id" }
            .expect(#"9007199254740993={"id":9007199254740993,"n":[1.10,"}\"",1e400]}"#)
        Reading("key\tvalue\npath\tC:\\new\n").expect(#"path=C:\new"#)
        Reading("a\tC:\\new\nb\tC:\\data\n") { $0.format = .tsv }.expect(
            #"a=C:\new"#, #"b=C:\data"#)
    }

    @Test func `a key can have several columns`() {
        func read(_ text: String) -> Reading {
            Reading(text) { ($0.key, $0.furtherKeys, $0.value) = ("who", ["card.n"], "sum") }
        }
        read("card.n,who,sum\n1,al,5\n2,al,6\n").expectClean("al/1=5", "al/2=6")
        read(#"{"who":"al","card":{"n":1},"sum":5}"#).expectClean("al/1=5")
        read("card.n,who,sum\n,al,5\n").expectError(line: 2, "column 1 is empty")
        read(#"{"who":"al","sum":5}"#).expectError(line: 1, "is missing")
    }

    @Test func `the members of an object can be the records`() {
        let file = "{\n \"a,}\": \"1\\\"\",\n \"b\": {\"c\": [1.10, {}]},\n \"c\": 2\n}\n"
        Reading(file).expectError(line: 1, "--members")
        Reading(bytes: Array(file.utf8), pieceBytes: 1) { $0.readsMembers = true }
            .expectClean("a,}=1\"", #"b={"c":[1.10,{}]}"#, "c=2")
        Reading(String(file.dropLast(2))) { $0.readsMembers = true }.expectError(
            line: 4, "incomplete")
        Reading(#"{"a":null}"#) { $0.readsMembers = true }.expectError(line: 1, "null")
        Reading("[1]") { $0.readsMembers = true }.expectError(line: 1, "needs a JSON object")
    }

    @Test func `pieces may end within a character, a quote or a line end`() {
        let long = String(repeating: "x", count: 70_000)
        let (first, next) = (#"{"key":"a","value":"\#(long)"}"#, #"{"key":"b","value":"😀\""}"#)
        for text in [
            "key,value\r\na,\(long)\r\nb,\"😀\"\"\"\r\nbad\r\n", "\r\n\(first)\r\n\(next)\r\nbad",
            "[\r\n\(first),\r\n\(next),\r\n{}]",
        ] {
            let reading = Reading(bytes: utf16("\u{FEFF}" + text), pieceBytes: 1)
            #expect(reading.pairs == ["a=" + long, "b=😀\""])
            reading.expectError(line: 4, "")
        }
    }

    @Test(arguments: [
        ("key,value\r", "k,@\r"), ("", "k\t@\n"), ("", "k\t@\r"),
        ("[", #"{"key":"k","value":"@"},"#), ("", "{\"key\":\"k\",\"value\":\"@\"}\n"),
    ])
    func `records arrive long before the end of the file`(start: String, pattern: String) throws {
        var reader = RecordReader(ReadOptions())
        let record = pattern.replacing("@", with: String(repeating: "1", count: 1_000))
        #expect(
            try reader.read(Array((start + String(repeating: record, count: 70)).utf8)).count >= 70)
        #expect(try reader.read(Array(record.utf8)).count == 1)
    }
}
