import TenonCore
import TenonWire

extension Directory {
    /// Returns a finding for each problem of the cluster's ``PairState``.
    ///
    /// - Parameter time: the cluster's time; zero while no node knows it.
    func pairFindings(at time: WallTime) -> [Finding] {
        let names = keyspaces.filter { !$0.id.isSystem && !$0.isDropped }.map(\.name)
        let affected = names.isEmpty ? ["all keyspaces"] : names
        return (PairState(of: self, at: time)?.problems ?? []).map { problem in
            let kind = Finding.Kind(problem.kind)
            return Finding(
                kind: kind, keyspaces: kind.severity == .warning ? [] : affected,
                reason: problem.reason, remedies: [.mendPair(problem.remedy)])
        }
    }
}

extension Finding.Kind {
    fileprivate init(_ kind: PairState.Problem.Kind) {
        self =
            switch kind {
            case .unfinished: .promotionUnfinished
            case .deposed: .deposed
            case .windowOpen: .windowOpen
            case .behind: .standbyBehind
            case .differs: .standbyDiffers
            }
    }
}
