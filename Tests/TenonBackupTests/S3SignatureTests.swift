import TenonCore
import Testing

@testable import TenonBackup

/// `Tests/HTTP/test_s3.py` has the tests with a server.
@Suite struct S3SignatureTests {
    /// Source: Amazon S3 API reference, "Signature Calculations for the Authorization Header".
    @Test func `the example of the reference has the published signature`() throws {
        let signature = S3Signature(
            key: S3Key(
                id: "AKIAIOSFODNN7EXAMPLE",
                secret: Secret("wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY")), region: "us-east-1")
        let request = WebRequest(
            method: "GET", path: "/test.txt",
            headers: ["host": "examplebucket.s3.amazonaws.com", "range": "bytes=0-9"])
        let signed = try signature.signed(request, at: WallTime(milliseconds: 1_369_353_600_000))
        let expected = "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"
        #expect(signed.headers["authorization"]?.hasSuffix("Signature=" + expected) == true)
    }
}
