/// The release of this program.
package enum Release {
    /// The version. A release raises it together with CHANGELOG.md.
    package static let version = "0.6.0-dev"
}
