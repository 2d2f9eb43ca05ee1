public import TenonCore

extension Staleness {
    /// Data of at most this age, from the nearest replica.
    public static func within(_ age: Duration) -> Staleness {
        .within(milliseconds: UInt32(clamping: TimeSpan(age).wholeMilliseconds))
    }
}

extension ReadAge {
    /// The largest possible age; zero for `newest`, and nil if the age is unknown.
    public var duration: Duration? {
        switch self {
        case .newest: .zero
        case .within(let milliseconds): .milliseconds(Int64(milliseconds))
        case .unknown: nil
        }
    }
}
