import ArgumentParser
package import TenonCore
import TenonText

/// A moment in the history of a keyspace: a version, or a time with its zone.
///
/// A version contains its time on the cluster's clock, so this machine's clock has no part.
package struct MomentOption: ExpressibleByArgument, Sendable {
    package let version: Timestamp

    package init?(argument: String) {
        guard let version = Timestamp(moment: argument) else { return nil }
        self.version = version
    }
}
