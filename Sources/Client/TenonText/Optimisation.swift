internal import TenonCore

/// Tells users of a debug build that its speed is not Tenon's.
package enum Optimisation {
    /// The warning of a debug build; nil in a release build.
    package static var warning: String? {
        #if DEBUG
            "this program is not optimised, and many times slower than a release: "
                + "for real use and for measurements, build it with `swift build -c release`"
        #else
            nil
        #endif
    }

    /// The version for `--version`. The note of a debug build follows on the same line, so scripts
    /// find the number in the same place.
    package static var versionText: String {
        Release.version + (warning == nil ? "" : " (not optimised)")
    }
}
