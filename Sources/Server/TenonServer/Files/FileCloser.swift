import CTenon
internal import Dispatch
internal import Glibc

/// Closes files on a separate thread, and frees the space of removed tables in steps.
///
/// When the last descriptor of a removed file is closed, the kernel frees the file's space. For a
/// large table, this takes over 100 ms, and syncs of the log wait meanwhile. So the thread shortens
/// the table step by step before it closes the table (Docs/Design/Storage.md).
enum FileCloser {
    private static let queue = DispatchQueue(label: "tenon.close-files")
    /// The largest rate at which closed files free space: 400 MB/s.
    private static let bytesPerMicrosecond = 400
    /// The space that one step frees. Larger steps delay syncs of the log longer.
    static let stepBytes = 4 << 20

    /// Closes `descriptor` soon. Errors are ignored, because they concern only bytes that were
    /// never synced.
    static func close(_ descriptor: Int32) {
        // Closing a reader of a file with a name is quick, and must free its descriptor at once.
        if fcntl(descriptor, F_GETFL) & O_ACCMODE == O_RDONLY, removedBytes(descriptor) == 0 {
            _ = Glibc.close(descriptor)
            return
        }
        queue.async {
            close(descriptor) { usleep(UInt32(clamping: $0 / bytesPerMicrosecond)) }
        }
    }

    /// Closes `descriptor` on the calling thread.
    ///
    /// - Parameter freed: is called with the bytes of each step that frees space.
    static func close(_ descriptor: Int32, freed: (Int) -> Void) {
        var bytes = removedBytes(descriptor)
        var last = descriptor
        if bytes > stepBytes, let writer = reopenForWriting(descriptor) {
            _ = Glibc.close(descriptor)
            last = writer
            // After a split, two stores have the same table. The other store may still read it.
            let isAlone = ctenon_is_only_descriptor(writer) != 0
            while isAlone, bytes > stepBytes, ftruncate(writer, off_t(bytes - stepBytes)) == 0 {
                bytes -= stepBytes
                freed(stepBytes)
            }
        }
        _ = Glibc.close(last)
        if bytes > 0 { freed(bytes) }
    }

    /// Returns the size of a file that has no name any more, otherwise 0.
    private static func removedBytes(_ descriptor: Int32) -> Int {
        var information = stat()
        guard unsafe fstat(descriptor, &information) == 0, information.st_nlink == 0 else {
            return 0
        }
        return Int(information.st_size)
    }

    /// Returns a descriptor that can shorten the file; nil if the file must keep its size.
    ///
    /// A removed file can return after a power cut. A store deletes such a table unread, but the
    /// log reads such a segment. The log opens its segments for writing, so they are left alone.
    private static func reopenForWriting(_ descriptor: Int32) -> Int32? {
        guard fcntl(descriptor, F_GETFL) & O_ACCMODE == O_RDONLY else { return nil }
        let writer = unsafe open("/proc/self/fd/\(descriptor)", O_WRONLY | O_CLOEXEC)
        return writer >= 0 ? writer : nil
    }
}
