import TenonClient
import TenonTestTraits
import Testing

@testable import TenonLocalCluster

/// The probe before a recovery.
@Suite(.waits) struct AddressProbeTests {
    @Test(arguments: [(HostNames.Failure.silent, true), (.unknown, false)])
    func `a silent name server does not show that a node is lost`(
        failure: HostNames.Failure, isInDoubt: Bool
    ) async {
        let names = HostNames { _ in .failure(failure) }
        #expect(await AddressProbe.isInDoubt("node.test", among: names) == isInDoubt)
        #expect(await !AddressProbe.isInDoubt("127.0.0.1", among: names))
    }
}
