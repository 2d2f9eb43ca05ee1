import TenonKV
import TenonWire

extension ScanAnswer {
    /// The items for the answer to a client. They share the memory of the page.
    var wireItems: [ScanItem] {
        (0..<count).map { index in
            let item = self[index]
            return ScanItem(key: item.key, value: item.value)
        }
    }
}
