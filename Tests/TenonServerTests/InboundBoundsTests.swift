import Testing

@testable import TenonServer

@Suite struct InboundBoundsTests {
    @Test func `connections leave file descriptors to the files of the node`() {
        var bounds = InboundBounds(descriptors: 1_024)
        var withoutHello = 0
        while bounds.helloWaitBegan() { withoutHello += 1 }
        #expect(withoutHello > 100)
        #expect(withoutHello + bounds.clientsMax <= 768)
        bounds.helloWaitEnded()
        let isAdmitted = bounds.helloWaitBegan()
        #expect(isAdmitted)
        #expect(InboundBounds(descriptors: 1 << 20).clientsMax == 10_000)
    }

    @Test func `incomplete frames of all clients have a bound, and small ones are accepted`() {
        var bounds = InboundBounds(descriptors: 1_024)
        let frameBytes = 16 << 20
        let admitted = (0..<40).map { _ in
            bounds.incompleteFrameChanged(from: 0, to: frameBytes)
        }
        #expect(admitted.count { $0 } == bounds.incompleteBytesMax / frameBytes)
        let isSmallAdmitted = bounds.incompleteFrameChanged(from: 0, to: 100)
        #expect(isSmallAdmitted)
        for _ in 0..<30 { bounds.incompleteFrameChanged(from: frameBytes, to: 0) }
        let isLargeAdmitted = bounds.incompleteFrameChanged(from: 0, to: frameBytes)
        #expect(isLargeAdmitted)
    }
}
