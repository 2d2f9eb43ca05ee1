internal import CTenon

/// Marks a rare branch. A sweep of the simulator lists the marks that no seed has reached.
///
/// Each call increments a thread-local counter. Do not mark a path that every request takes.
package func reached(_ mark: Mark) { ctenon_mark(Int32(mark.rawValue)) }

/// The number of times that the calling thread has reached each mark.
package enum Coverage {
    /// Resets the counters of this thread.
    package static func clear() { ctenon_marks_clear() }

    /// Returns the number of times that this thread has reached `mark` since the last ``clear()``.
    package static func count(of mark: Mark) -> Int { Int(ctenon_mark_count(Int32(mark.rawValue))) }

    /// The marks that this thread has reached, in the order of their declaration.
    package static var reachedMarks: [(mark: Mark, count: Int)] {
        Mark.allCases.map { ($0, count(of: $0)) }.filter { $0.1 > 0 }
    }
}
