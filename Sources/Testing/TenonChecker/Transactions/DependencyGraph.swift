/// A directed graph in which an edge says that one node must come before another.
struct DependencyGraph {
    private var successors: [[Int]]

    init(nodeCount: Int) { successors = Array(repeating: [], count: nodeCount) }

    /// Adds a node, and returns its number.
    mutating func addNode() -> Int {
        successors.append([])
        return successors.count - 1
    }

    /// Notes that `first` comes before `second`. A node may depend on itself.
    mutating func order(_ first: Int, before second: Int) {
        if first != second { successors[first].append(second) }
    }

    /// Returns a shortest cycle through one of the nodes that lie on cycles; nil if the nodes have
    /// an order.
    ///
    /// - Complexity: O(nodes + edges).
    func cycle() -> [Int]? {
        let stuck = nodesWithoutOrder()
        guard var node = stuck.firstIndex(of: true) else { return nil }
        // Each stuck node has a stuck predecessor. So the way back ends on a cycle.
        var predecessor = Array(repeating: 0, count: successors.count)
        for from in successors.indices where stuck[from] {
            for to in successors[from] { predecessor[to] = from }
        }
        var seen: Set<Int> = []
        while seen.insert(node).inserted { node = predecessor[node] }
        return shortestCycle(through: node)
    }

    /// Removes nodes without predecessors until none is left. Returns whether each node remains.
    private func nodesWithoutOrder() -> [Bool] {
        var waits = Array(repeating: 0, count: successors.count)
        for to in successors.joined() { waits[to] += 1 }
        var free = waits.indices.filter { waits[$0] == 0 }
        while let node = free.popLast() {
            for to in successors[node] {
                waits[to] -= 1
                if waits[to] == 0 { free.append(to) }
            }
        }
        return waits.map { $0 > 0 }
    }

    private func shortestCycle(through start: Int) -> [Int] {
        var reachedFrom: [Int: Int] = [:]
        var (queue, head) = ([start], 0)
        while reachedFrom[start] == nil {
            for to in successors[queue[head]] where reachedFrom[to] == nil {
                reachedFrom[to] = queue[head]
                queue.append(to)
            }
            head += 1
        }
        var cycle = [start]
        while let previous = reachedFrom[cycle[0]], previous != start {
            cycle.insert(previous, at: 0)
        }
        return cycle
    }
}
