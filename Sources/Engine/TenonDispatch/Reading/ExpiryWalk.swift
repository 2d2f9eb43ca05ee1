package import TenonCore

/// Fills an ``ExpiryWindow`` with the expiries that the first keys of a range had at a version.
///
///     while let request = walk.request { walk.take(…) }   // each page by a BackupStep
package struct ExpiryWalk {
    /// The expiries so far. The window contains the first key, and ends at the latest with its
    /// tablet.
    package private(set) var window: ExpiryWindow
    /// The request for the next page; nil if the window is complete.
    package private(set) var request: BackupRequest?

    package init(of keys: KeyInterval, at version: Timestamp) {
        window = ExpiryWindow(of: keys)
        request = BackupRequest(.expiries, of: keys, after: nil, through: version)
    }

    /// Takes the answer to ``request``.
    package mutating func take(_ page: BackupPage) {
        for item in page.items {
            guard case .expiry(let due) = item.content else { continue }
            window.add(due.wallTime, of: item.key, item.version)
        }
        guard let position = page.position else {
            if let border = page.next { window.end(at: border) }
            return request = nil
        }
        request?.keys = window.keys
        request?.position = position
    }
}
