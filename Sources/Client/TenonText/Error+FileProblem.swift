import FoundationEssentials
import Glibc

extension Error {
    /// The cause of a failed call of `FileManager` or `Data`, in the words of the system.
    package var fileProblem: String {
        let error = self as? CocoaError
        if error?.code == .fileReadCorruptFile { return "it is not UTF-8" }
        guard let cause = error?.underlying as? POSIXError else { return "\(self)" }
        return unsafe String(cString: strerror(cause.code.rawValue))
    }
}
