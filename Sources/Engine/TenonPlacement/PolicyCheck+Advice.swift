package import TenonCore

extension PlacementPolicy {
    /// Returns the nearest policy that the nodes can keep, with its price, for the refusal of this
    /// policy. Nil if no near policy is possible either.
    package func alternative(onlyIn: [String], on nodes: [Placement.Node]) -> String? {
        func options(_ level: FailureLevel, _ rule: AcknowledgementRule) -> String? {
            var other = self
            (other.survive, other.acknowledgement) = (level, rule)
            return [3, 5, 7].first {
                (try? other.check(replicas: $0, onlyIn: onlyIn, on: nodes) { _ in "" }) != nil
            }.map {
                "These nodes can keep `--survive \(level.name) --ack \(rule.name) --replicas \($0)`"
            }
        }
        if let same = options(survive, acknowledgement) { return same }
        guard acknowledgement == .city else { return nil }
        if let lower = options(min(survive, .dc), .city) ?? options(.node, .city) {
            return lower + ". The loss of a city then loses no acknowledged write. The price: each "
                + "write waits for a second city, and writes stop while only one city answers"
        }
        return options(min(survive, .dc), .dc).map {
            $0 + ". The price: the loss of a city can lose the newest writes"
        }
    }
}
