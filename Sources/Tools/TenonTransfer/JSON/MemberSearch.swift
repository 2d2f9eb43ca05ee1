/// Finds the arrays that are the values of a member with a given name, in a stream of JSON.
struct MemberSearch {
    let name: String
    private(set) var hasFound = false
    /// The braces that are open outside of the found arrays.
    private(set) var depth = 0
    /// The start of the last string.
    private var text: [UInt8] = []
    private var isInString = false
    private var isEscaped = false
    private var followsName = false

    init(name: String) { self.name = name }

    /// Takes the next byte, and returns whether it opens such an array.
    /// Converters from XML write an array of one object as this object, which also counts.
    mutating func opensRecords(_ byte: UInt8) -> Bool {
        if isInString {
            isInString = isEscaped || byte != .quote
            isEscaped = !isEscaped && byte == .backslash
            if isInString, text.count <= name.utf8.count { text.append(byte) }
            return false
        }
        guard !byte.isBlank else { return false }
        let isValue = exchange(&followsName, with: false)
        switch Unicode.Scalar(byte) {
        case "\"": (isInString, text) = (true, [])
        case ":": followsName = text.elementsEqual(name.utf8)
        case "[" where isValue, "{" where isValue:
            hasFound = true
            return true
        case "{": depth += 1
        case "}": depth -= 1
        default: break
        }
        return false
    }
}
