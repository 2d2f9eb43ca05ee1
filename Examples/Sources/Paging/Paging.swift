import Support

/// Shows a list page by page, like a web server that gets a request for each page.
@main
struct Paging {
    static func main() async throws {
        try await withTenonClient(endpoints: endpoints) { tenon in
            let orders = tenon.keyspace("default")
            try await orders.putMany((1...7).map { (key: "order/\($0)", value: "book \($0)") })
            var cursor: String?
            repeat {
                cursor = try await showPage(after: cursor, in: orders)
            } while cursor != nil
        }
    }

    /// Prints one page.
    ///
    /// - Returns: the cursor of the next page as text, which a browser can send back.
    static func showPage(after cursor: String?, in orders: Keyspace) async throws -> String? {
        let page = try await orders.page(
            ScanRange(prefix: "order/"), limit: 3, after: cursor.flatMap(PageCursor.init))
        print(page.items.map { $0.value.text ?? "" }.joined(separator: ", "))
        return page.next?.description
    }
}
