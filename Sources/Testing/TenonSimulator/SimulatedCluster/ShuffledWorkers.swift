internal import TenonCore
internal import TenonReplica

/// Runs the tasks of a node's workers one after another, in a random order.
///
/// The order has a generator of its own. So two runs that differ only in this order must have equal
/// traces.
final class ShuffledWorkers: Workers {
    private var generator: SeededGenerator
    private let disk: SimulatedDisk

    init(seed: UInt64, disk: SimulatedDisk) {
        generator = SeededGenerator(seed: seed)
        self.disk = disk
    }

    func run(count: Int, _ task: @escaping @Sendable (Int) -> Void) {
        // A waiting fault of the disk would hit whichever task reads first.
        let faults = exchange(&disk.faults, with: [])
        defer { disk.faults = faults }
        var left = Array(0..<count)
        while !left.isEmpty { task(left.remove(at: Int(generator.below(UInt64(left.count))))) }
    }
}
