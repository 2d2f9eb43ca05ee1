import TenonWire

/// The place of a running request in the admission window (Rule Q1).
package struct AdmissionTicket {
    /// The largest cost of a request, so that several large requests fit into every window.
    package static let costMax = 128

    package let flow: UInt16
    package let period: UInt16
    /// 0 for a request without a place.
    package let cost: UInt8

    /// Creates a ticket. The default is that of a request without a place.
    package init(flow: UInt16 = 0, period: UInt16 = 0, cost: UInt8 = 0) {
        self.flow = flow
        self.period = period
        self.cost = cost
    }

    package var isHeld: Bool { cost > 0 }

    /// Returns a ticket for a part of the cost, which can end without the rest.
    func part(cost: Int) -> AdmissionTicket {
        AdmissionTicket(flow: flow, period: period, cost: min(self.cost, UInt8(cost)))
    }
}
