/// Finds the name that a person has probably meant.
package enum Spelling {
    /// The fewest letters of a name in which one different letter looks like a mistake.
    private static let lettersMin = 5

    /// Whether two different names look like one name and its misspelling. The names of a series,
    /// which differ in their digits, their last letter or a letter that stands alone, do not.
    package static func areNearlyEqual(_ one: String, _ other: String) -> Bool {
        guard one != other, one.filter(\.isNumber) == other.filter(\.isNumber) else { return false }
        let first = letters(of: one)
        let second = letters(of: other)
        guard first != second else { return true }
        let isSeries = first.dropLast() == second.dropLast() || words(of: one) == words(of: other)
        return !isSeries && max(first.count, second.count) >= lettersMin
            && distance(first, second) == 1
    }

    /// Returns the nearest name; nil if more than a third of its letters would have to change.
    /// Letter case and separators do not count, so `log_level` is nearest to `log-level`.
    static func nearest(to word: String, among names: [String]) -> String? {
        let given = letters(of: word)
        let near = names.compactMap { name -> (name: String, distance: Int)? in
            let wanted = letters(of: name)
            let most = wanted.count / 3
            guard abs(wanted.count - given.count) <= most else { return nil }
            let distance = distance(given, wanted)
            return distance <= most ? (name, distance) : nil
        }
        return near.min { $0.distance < $1.distance }?.name
    }

    private static func letters(of word: String) -> [Character] {
        Array(word.lowercased().filter { $0.isLetter || $0.isNumber })
    }

    /// Returns the runs of at least two letters.
    private static func words(of name: String) -> [Substring] {
        name.lowercased().split { !$0.isLetter }.filter { $0.count > 1 }
    }

    /// Counts insertions, removals, replacements, and swaps of neighbours.
    private static func distance(_ one: [Character], _ other: [Character]) -> Int {
        var (older, previous) = ([Int](), Array(0...other.count))
        for (row, letter) in one.enumerated() {
            var current = [row + 1]
            for (column, wanted) in other.enumerated() {
                let replacing = previous[column] + (letter == wanted ? 0 : 1)
                var best = min(replacing, previous[column + 1] + 1, current[column] + 1)
                if row > 0, column > 0, letter == other[column - 1], one[row - 1] == wanted {
                    best = min(best, older[column - 1] + 1)
                }
                current.append(best)
            }
            (older, previous) = (previous, current)
        }
        return previous[other.count]
    }
}
