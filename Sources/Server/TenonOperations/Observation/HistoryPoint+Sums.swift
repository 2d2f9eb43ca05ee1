import TenonCore
import TenonWire

extension HistoryPoint.Series {
    /// Whether the worst value stands for several points. Percentiles have no sum and no mean.
    fileprivate var keepsWorst: Bool {
        [.writeP99Micros, .readP99Micros, .logSyncP99Micros, .loopTurnP99Micros].contains(self)
    }
}

extension HistoryPoint {
    /// Returns the means of a node's seconds, and their worst percentiles. A rate above zero stays so.
    init(summarizing seconds: [HistoryPoint], at time: WallTime) {
        self.init(at: time)
        for second in seconds { add(second) }
        let count = UInt64(max(1, seconds.count))
        for series in Series.allCases where !series.keepsWorst {
            self[series] = (seconds.reduce(0) { $0 + $1[series] } + count - 1) / count
        }
    }

    private mutating func add(_ other: HistoryPoint) {
        for series in Series.allCases {
            self[series] =
                series.keepsWorst ? max(self[series], other[series]) : self[series] + other[series]
        }
    }

    /// Returns the history of a cluster: the sums of its nodes' counts, and their worst percentiles.
    ///
    /// - Parameters:
    ///   - step: the time between two points, in milliseconds.
    ///   - end: the time of the last point.
    static func sum(of nodes: [[HistoryPoint]], step: UInt64, count: Int, until end: WallTime)
        -> [HistoryPoint]
    {
        func number(of time: WallTime) -> UInt64 { (time.milliseconds + step / 2) / step }
        let last = number(of: end)
        var sums: [UInt64: HistoryPoint] = [:]
        for history in nodes {
            let points = history.map { (number(of: $0.time), $0) }
            for (number, point) in Dictionary(points, uniquingKeysWith: { $1 })
            where number <= last && last - number < count {
                sums[number, default: HistoryPoint(at: WallTime(milliseconds: number * step))]
                    .add(point)
            }
        }
        return sums.values.sorted { $0.time < $1.time }
    }
}
