package import TenonCore
package import TenonWire

/// One page of a backup, or of the lifetimes of an export, over tablets (Rule M7).
///
/// A tablet sends expiries and range deletions in the order of time. After a merge, it has new
/// items before the reader's position. So such a walk begins again in each generation, and can
/// return an item twice. The nodes ensure this too.
package struct BackupStep: Sendable {
    /// The request for the page, within the keys of the tablet.
    package private(set) var request: BackupRequest
    private let generation: Generation
    /// The first key of the next tablet; nil if the walk ends in this tablet.
    private let border: Bytes?

    /// Limits `whole` to the tablet that holds its first key.
    package init(of whole: BackupRequest, in tablet: TabletDescriptor) {
        let keys = whole.keys.clipped(to: tablet.keys)
        (request, generation) = (whole, tablet.generation)
        border = keys == whole.keys ? nil : tablet.upper
        request.keys = keys
        if whole.subject.isOrderedByTime, whole.position?.generation != generation,
            !isPlanted(.backupKeepsPosition)
        {
            request.position = nil
        }
    }

    /// Returns the tablet's page with the start of the next step, which can be in the next tablet.
    package func completing(_ page: BackupPage) -> BackupPage {
        var page = page
        page.next = page.next ?? border
        page.position?.generation = generation
        return page
    }
}
