import TenonWire

/// The place of a running request in the admission window (Rule Q1).
package struct AdmissionTicket {
    /// The largest cost of a request, so that several large requests fit into every window.
    package static let costMax = 128

    /// Returns the cost of a write of `bytes`, in units of a small put.
    ///
    /// The size shows the steps of a transaction without decoding: an addition has 29 bytes and its
    /// key.
    package static func cost(ofBytes bytes: Int, isTransaction: Bool) -> Int {
        let steps = isTransaction && bytes >= 256 ? min(64, bytes / 24) : 0
        return min(costMax, 1 + bytes / 4_096 + steps)
    }

    package let flow: UInt16
    package let period: UInt16
    /// 0 for a request without a place.
    package let cost: UInt16

    /// Creates a ticket. The default is that of a request without a place.
    package init(flow: UInt16 = 0, period: UInt16 = 0, cost: UInt16 = 0) {
        self.flow = flow
        self.period = period
        self.cost = cost
    }

    package var isHeld: Bool { cost > 0 }

    /// Returns a ticket for a part of the cost, which can end without the rest.
    func part(cost: Int) -> AdmissionTicket {
        AdmissionTicket(flow: flow, period: period, cost: min(self.cost, UInt16(cost)))
    }
}
