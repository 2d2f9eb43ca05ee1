/// The result of a drill, or of one of its rounds.
public enum DrillVerdict: String, Codable, Sendable {
    /// The cluster has kept all rules and all bounds, as measured.
    case passed
    /// The cluster has broken a rule, or has missed a bound that no pause of the machine explains.
    case failed
    /// Pauses of the machine explain every missed bound. Repeat the drill on a quieter machine.
    case inconclusive
}
