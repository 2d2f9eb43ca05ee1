import TenonCore

/// The keys of a run. Each loaded tablet has the same share of them.
struct DrillKeys: Sendable {
    /// The name of the run. The name separates the keys of several runs on the same cluster.
    let run: String
    /// The first keys of the loaded tablets. Consecutive key numbers belong to consecutive tablets.
    let starts: [Bytes]

    /// Returns the prefix of all keys that have this city as home.
    static func home(of city: String) -> String { "\(city)/" }

    /// Returns a key of a round. Each round has its own keys.
    func key(_ number: Int, round: Int) -> Bytes { key(number, "\(round)-\(number)") }

    /// Returns the key of a counter. All rounds of a run use the same counters.
    func counter(_ number: Int) -> Bytes { key(number, "counter-\(number)") }

    /// Returns the key that only the clients of ``ConfinedReader`` use.
    func marker(round: Int) -> Bytes { key(starts.count / 2, "marker-\(round)") }

    /// Returns a key that a dying client writes.
    func abandoned(_ number: Int, round: Int) -> Bytes { key(number, "dead-\(round)-\(number)") }

    /// Returns a key in the tablet that `number` selects.
    ///
    /// The first tablet begins at the empty key, so its keys begin with a hyphen. A hyphen sorts
    /// before the first keys of all other initial tablets.
    private func key(_ number: Int, _ name: String) -> Bytes {
        let prefix = DrillKeys.prefix(of: run, in: starts[number % starts.count])
        return Bytes(prefix.array + Array(name.utf8))
    }

    /// Returns the prefix of a run's keys in the tablet that begins at `start`.
    static func prefix(of run: String, in start: Bytes) -> Bytes {
        Bytes(start.array + Array("-drill-\(run)-".utf8))
    }
}
