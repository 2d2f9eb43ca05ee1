import Foundation
import TenonCore
import TenonDataDirectory
import TenonKeys
import TenonNode
import TenonSecurity
import TenonServer
import TenonWire
import Testing

/// Golden bytes from a throwaway cluster. If a later program cannot read them, users lose all data.
@Suite struct KeyFormatTests {
    private let masterKey = "eiLjgYqeiu/pdag59dCv31yAYbl9l6SigO8ucwCoWws="
    private let exportedKey =
        "jdvakAEBAAAABwAAAGRlZmF1bHRTP7jRogEAACAAAADD39DuzdC6HyhOT2Rth"
        + "UV8RziPP94vp83aWAdAlQKcpwFn4b2S"
    /// One half of the file `keys`, without the zeros before its checksum.
    private let half = """
        VEtFWQEAAVGiuNGiAQAAEwAAAG1hc3RlciBrZXkgYjAwMjFkMzZgAAAAVEVOT05CT1gBAAAAMCtU2YFbsyfodYs1oDlg
        8uVQ9LWv8gXUSzcrzQVjdXUbJfMnU2iCGFEh5rfxYhKtmlMNHzi5YIJrh7syHx/UXDBN3WH9PiVCFqVB71ssIKQsF/4L
        OwIAAFRFTk9OQk9YAQAAAHKNaPKUgalJZSNfSjKS0JQ5hBLuKhwGs5p5zSLGNSUdn3Dd8+i/ossZIB04LLIzn9fID7+r
        XmajeniWl/855XS4jHVFzyNn85AxEhu/HEsM1GX3oi6knFiAGmIbtxnGGxjvjcZtLDF+Zn6f5IOb1chmPeWAtFUTUvys
        fDQ3ETzXWdgTGI8yediFLhC1a0VnWmoVKRyHEBftAStAiPyRrUz8KEzXSgjCwEQSiD7QHfOHwWy70Rmmpb/it/GRYy0B
        UNDYfnw3IuxnkEeTQwRz2DFltl688G0FFPMG9gvjyXqjz3/wbbFbe2NmpcK6x//56lcxDpO9KRfWihks/jT90jL3a0i0
        imBce1MiiGHVoTQ8dMsNDblFq3mcLky3vnkVhjdAMG4e17rF0QgmQpIG/zRvHO6N6QgbxUYiXXNLKsPNi90LGhxTv/1j
        k7X90stPPJSuD1q7F2joxUlsoQSc3pg3xEth0BApIbMx2tQXOEk9Qf3ZCFVhUt8R9yOZh+7d1hlZmtzC1T0P1Xzm4Md/
        8FyK8fdFHpXaLa7fHOZT0qqVEACkC+zMKNQdKEBXKmRQxw6SXz0mQddE61ChDXOw38wEeFiEajM+Q8KDyrePN6dvOZJ2
        rAKpF6jWZEyHU0hZzWGOlNzAzGLY9o2w3H6M5AAs2df2Wp/MTGOVa4GKTEMMFiag1GGQFA3SGjjeUQ8cWOjhIPZJ4xJX
        u+yzIgI6DBWFfpfZ5LEF9of49XbzdGsCntxD
        """

    @Test func `the first formats of a folder's keys and of an export open`() throws {
        let folder = NSTemporaryDirectory() + "tenon-keys-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: folder) }
        var bytes = Array(try #require(Data(base64Encoded: half.filter { !$0.isNewline })))
        bytes.insert(contentsOf: repeatElement(0, count: 4_096 - bytes.count), at: bytes.count - 4)
        try PrivateFile("keys", in: folder).write(Bytes(bytes + bytes))
        try PrivateFile("master", in: folder).write(Bytes(masterKey))
        try PrivateFile("export", in: folder).write(
            Bytes("tenon-keys-1\ndefault 2430262157 \(exportedKey)"))
        let found = try FolderKeys.read(
            from: folder, PosixFileSystem(), MasterKeys("file:\(folder)/master"))
        let ledger = try #require(found).ledger
        #expect(ledger.receipts.map(\.destruction.name) == ["cards"])
        #expect(try KeyExport.read("\(folder)/export") == [ledger.backupKeys.newest(of: .default)])
    }
}
