import TenonCore
import TenonTransfer
import Testing

@Suite struct RecordWriterTests {
    @Test(arguments: [TransferFormat.tsv, .ndjson])
    func `only a third cell of TSV causes a warning`(format: TransferFormat) {
        var (writer, output) = (RecordWriter(format), [UInt8]())
        var record = TransferRecord(key: "a", value: "1\t2")
        writer.write(record, to: &output)
        #expect(writer.warning == nil)
        record.expiresAt = WallTime(milliseconds: 1_000)
        writer.write(record, to: &output)
        writer.write(TransferRecord(key: "b", value: Bytes([0xFF])), to: &output)
        #expect(writer.warning?.prefix(4) == (format == .tsv ? "2 of" : nil))
    }
}
