import Foundation
import Testing

/// A node counts free space in blocks, also where a transfer is larger, as on virtiofs.
@Suite(.hangLimit)
struct FreeSpaceTests {
    /// A program whose own `statfs` describes such a disk, with 2,048 free blocks.
    private static let program = """
        #include "linux.c"
        #include <stdio.h>

        static long block;

        int statfs(const char *path, struct statfs *disk) {
            *disk = (struct statfs){.f_bsize = 1 << 20, .f_frsize = block, .f_bavail = 2048};
            return 0;
        }

        int main(void) {
            for (block = 4096; block >= 0; block -= 4096) {
                printf("%lld\\n", (long long)ctenon_free_bytes("."));
            }
        }
        """

    @Test func `free space is counted in blocks, or in transfers if blocks have no size`()
        async throws
    {
        let sources =
            URL(filePath: #filePath).deletingLastPathComponent().path
            + "/../../Sources/Engine/CTenon"
        let file = NSTemporaryDirectory() + "tenon-e2e-\(UUID().uuidString)"
        try Self.program.write(toFile: file + ".c", atomically: false, encoding: .utf8)
        defer {
            for path in [file, file + ".c"] { try? FileManager.default.removeItem(atPath: path) }
        }
        let printed = await Binary.shell(
            "clang -w -I '\(sources)' -I '\(sources)/include' -o '\(file)' '\(file).c' && '\(file)'"
        )
        #expect(printed == "\(8 << 20)\n\(2 << 30)\n")
    }
}
