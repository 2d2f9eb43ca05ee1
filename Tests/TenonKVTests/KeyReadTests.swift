import TenonCore
import TenonKV
import Testing

@Suite struct KeyReadTests {
    @Test(arguments: [EntryKind.commands, .noop, .configuration, .split])
    func `only an entry of commands reads keys, whatever its payload`(kind: EntryKind) {
        var batch = CommandBatchBuilder()
        batch.append(Bytes(Command(operation: .delete("a")).encoded()))
        let entry = Entry(
            index: LogIndex(1), term: Term(1), kind: kind, payload: batch.finish(base: Timestamp(1))
        )
        #expect(KeyRead.all(of: entry).map(\.key) == (kind == .commands ? ["a"] : []))
    }
}
