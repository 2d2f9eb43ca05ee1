import FoundationEssentials
import TenonText
import Testing

@Suite struct UUIDTextTests {
    @Test(arguments: ["01900000-0000-7ABC-8000-00000000000f", "0190000000007abc800000000000000F"])
    func `hyphens and case make no difference`(text: String) throws {
        let uuid = try #require(UUID(text: text))
        #expect(uuid.digits == "0190000000007abc800000000000000f")
        #expect(uuid.bits == 0x0190_0000_0000_7abc_8000_0000_0000_000f)
    }

    @Test(arguments: [
        "", "1", "0190000000007abc800000000000000", "+190000000007abc800000000000000f",
        "01900000-00007abc800000000000000f", "0190000-00000-7abc-8000-00000000000f",
        "01900000-0000-7abc-8000-00000000000f0", "0190000000007abc800000000000000g",
        "01900000-0000-7abc-8000-00000000000f\0", " 1900000-0000-7abc-8000-00000000000f",
    ])
    func `other texts are refused`(text: String) {
        #expect(UUID(text: text) == nil)
    }
}
