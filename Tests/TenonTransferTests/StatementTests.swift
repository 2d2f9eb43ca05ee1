import TenonTransfer
import Testing

/// The shapes in which banks write their statements.
@Suite struct StatementTests {
    private static let clean = "ref,text,amount,note\n007,Tea,4.00,x\n008,Rent,\"1,200.00\",\n"
    private static let shapes: [String] = [
        "ref,text,amount,note\n007\t,Tea,4.00,x\n\t008,Rent,\t\"1,200.00\"\t,\n",
        "ref\t,text\t,amount\t,note\n007\t,Tea\t,4.00\t,x\n008\t,Rent\t,\"1,200.00\"\t,\n",
        "ref,text,amount,note\n\"007\t\",Tea  \t,4.00,x,\n\"\t008\",Rent,\"1,200.00  \t\",\"  \t\",\n",
        "=\"ref\",text,amount,note\n=\"007\",Tea,4.00,x\n\"=\"\"008\"\"\",Rent,\"1,200.00\",=\"\"\n",
        "ref,text,amount,note\n007,Tea,4.00,x\n008,Rent,\"1,200.00\"\n",
        "ref,text,amount,note\n007,Tea,4.00,x\nSubtotal,,4.00\n008,Rent,\"1,200.00\"\n",
        clean + " \n人民币合计,,1204.00\n", clean + ",Total:,1204.00,\n",
        clean + "--------\n2 payments\nPrinted at noon\n",
        String(repeating: "A long title\n", count: 30) + clean,
    ]

    private func read(_ text: String, _ more: (inout ReadOptions) -> Void = { _ in }) -> Reading {
        Reading(text) {
            $0.key = "ref"
            more(&$0)
        }
    }

    @Test(arguments: shapes)
    func `a statement gives the records of a clean file`(text: String) {
        read(text).expect(
            #"007={"ref":"007","text":"Tea","amount":"4.00","note":"x"}"#,
            #"008={"ref":"008","text":"Rent","amount":"1,200.00","note":""}"#)
    }

    @Test func `each cell is kept, whatever the name of its column`() {
        read("ref,a,\nr,1,\ns,2,3\n").expect(
            #"r={"ref":"r","a":"1"}"#, #"s={"ref":"s","a":"2","3":"3"}"#)
        read("ref,a,a,a (2)\nr,1,2,3\n").expect(#"r={"ref":"r","a":"1","a (3)":"2","a (2)":"3"}"#)
        read("ref,a\nr,\"Cafe \"Sun\"\"\n").expect(#"r={"ref":"r","a":"Cafe \"Sun\""}"#)
        read("ref,3\nr,1,2\n") { $0.isRagged = true }.expect(#"r={"ref":"r","3":"1","3 (2)":"2"}"#)
    }

    @Test func `a row that can be a payment is never skipped unasked`() {
        read("ref,amount,note\nShell,1,\nTotal,2,\n") { $0.value = "amount" }.expect(
            "Shell=1", "Total=2")
        read("payee,ref,amount,note\nAldi,r,5,food\nTOTAL,s,60,\n") { $0.value = "amount" }
            .expect("r=5", "s=60")
        Reading("key,value\na,1\nsum,\n").expect("a=1", "sum=")
        read("ref,payee,amount\nr,Aldi,5\ns,Li") { $0.value = "amount" }
            .expectError(line: 3, "--ragged")
        read(Self.clean + ",Fee,2.00,\n").expectError(line: 4, "--append-line")
        read(Self.clean + "009\n").expectError(line: 4, "--skip-notes")
        read("ref,a,\nr,1,200\n") { $0.value = "a" }.expectError(line: 2, "--ragged")
        read("to,ref\nTOTAL,7\n") { ($0.value, $0.skipsNotes) = ("to", true) }.expect("7=TOTAL")
        read("ref,a,\nr,1,200,\n").expectError(line: 2, "--ragged")
        read("ref,a,b\nr,1\n") { $0.isRagged = false }.expectError(line: 2, "3 columns")
        read("ref,a,b\nr,1\n").expectNote(line: 2, "--no-ragged")
        read(Self.clean + "Total,,1\n").expectDoubt(line: 4, "--no-skip-notes")
    }

    @Test func `options keep the marks, and make keys unique`() {
        read("ref,a\n=\"7\",1\t\n") { ($0.value, $0.trims) = ("a", false) }.expect("=\"7\"=1\t")
        Reading("key,value\na,\"\tindented\"\n").expect("a=\tindented")
        read("ref,a\nr,1\nr,2\n,3\n") { ($0.value, $0.appendsLine) = ("a", true) }
            .expect("r/000000002=1", "r/000000003=2", "/000000004=3")
        Reading("path\tsha256\nsrc/a\tab12f\nsrc/b\tcd34e\n").expectDoubt(line: 1, "--header")
        #expect(Reading("user1\tvalue1\nuser2\tvalue2\n").warnings == [])
    }

    @Test func `keys and records can lie deep in JSON`() {
        Reading(#"{"_id":{"$oid":"5f"},"a.b":[1]}"#) { ($0.key, $0.value) = ("_id.$oid", "a.b") }
            .expect("5f=[1]")
        Reading(#"{"_id":{"$oid":"5f"}}"#) { $0.key = "_id" }.expectError(line: 1, "_id.$oid")
        let file =
            #"{"x":"\"booked\":[","all":{"booked": [{"ref":1},{"ref":2}],"open":[{"ref":3}]}}"#
        read(file).expectError(line: 1, #"--records "booked""#)
        read(file) { $0.records = "booked" }.expect(#"1={"ref":1}"#, #"2={"ref":2}"#)
        read(#"[{"n":[{"ref":1}]},{"n":{"ref":2}}]"#) { $0.records = "n" }
            .expect(#"1={"ref":1}"#, #"2={"ref":2}"#)
        read(file) { $0.records = "paid" }.expectError(line: nil, "no array")
        read(String(file.dropLast())) { $0.records = "booked" }.expectError(line: 1, "incomplete")
    }
}
