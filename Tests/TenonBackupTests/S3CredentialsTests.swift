import Foundation
import TenonCore
import Testing

@testable import TenonBackup

/// Keys that change while a command runs.
@Suite final class S3CredentialsTests: Sendable {
    private let home = NSTemporaryDirectory() + "tenon home \(UUID().uuidString)"

    init() throws {
        try FileManager.default.createDirectory(
            atPath: home + "/.aws", withIntermediateDirectories: true)
    }

    deinit { try? FileManager.default.removeItem(atPath: home) }

    private func save(_ name: String, _ text: String) throws {
        try text.write(toFile: "\(home)/.aws/\(name)", atomically: false, encoding: .utf8)
    }

    private func saveKey(_ id: String) throws {
        try save(
            "credentials",
            "[bank] ; ours\r\naws_access_key_id = \(id)\r\naws_secret_access_key=a=\n"
                + "[default]\naws_access_key_id = other")
    }

    private func saveOutput(_ id: String, until year: Int) throws {
        try save("config", "[profile bank]\ncredential_process = cat \"\(home)/.aws/output\"")
        try save(
            "output",
            """
            {"Version": 1, "AccessKeyId": "\(id)", "SecretAccessKey": "s", "SessionToken": "t",
             "Expiration": "\(year)-01-01T00:00:00+00:00"}
            """)
    }

    private func target(in web: ModelWeb) throws -> S3Target {
        try web.target(["AWS_ACCESS_KEY_ID": "", "HOME": home, "AWS_PROFILE": "bank"])
    }

    @Test func `a request waits for the renewal of the credentials file`() async throws {
        try saveKey("old")
        try save("config", "[profile bank]\nregion = eu-1\ns3 =\n  addressing_style = virtual")
        let web = ModelWeb { [self] request, elapsed in
            if elapsed > .seconds(10) { try saveKey("new") }
            return request.path == "/t/a" || request.keyID == "new"
                ? .done : .error(400, "ExpiredToken")
        }
        let target = try target(in: web)
        for name in ["a", "b"] { try await target.write(name, "1") }
        #expect(await web.requests.last?.region == "eu-1")
        #expect(await web.elapsed < .seconds(60))
    }

    @Test func `a new key is used within a minute, and an empty file does no harm`() async throws {
        let web = ModelWeb()
        let target = try target(in: web)
        for id in ["old", nil, "new"] {
            try id.map(saveKey) ?? save("credentials", "")
            try await target.write("a", "1")
            await web.pause(for: .seconds(60))
        }
        #expect(await web.requests.map(\.keyID) == ["old", "old", "new"])
    }

    @Test func `the process runs again only near the end of its key`() async throws {
        let web = ModelWeb()
        let target = try target(in: web)
        for (id, year) in [("ending", 2001), ("lasting", 2200), ("needless", 2200)] {
            try saveOutput(id, until: year)
            try await target.write("a", "1")
            await web.pause(for: .seconds(60))
        }
        #expect(await web.requests.map(\.keyID) == ["ending", "lasting", "lasting"])
        #expect(await web.requests.last?.headers["x-amz-security-token"] == "t")
    }

    @Test(arguments: [
        ("false", "has failed"), ("/no/such", "cannot start"), ("yes", "too much"),
        ("echo hidden", "must print JSON"),
    ])
    func `a broken process is named, without its output`(command: String, problem: String)
        async throws
    {
        try save("config", "[profile bank]\ncredential_process = \(command)")
        let error = try await #require(throws: BackupError.self) {
            try await target(in: ModelWeb()).write("a", "1")
        }
        #expect(error.description.contains(problem) && !error.description.contains("hidden"))
    }

    @Test func `a slow process does not run again for the next request`() async throws {
        let (begin, trace) = (ContinuousClock.now, home + "/ran")
        let credentials = S3Credentials(
            S3Settings(environment: ["HOME": home, "AWS_PROFILE": "bank"]))
        try saveOutput("old", until: 2001)
        _ = try await credentials.key { begin }
        try save("config", "[profile bank]\ncredential_process = touch \"\(trace)\"")
        _ = try await credentials.key {
            begin + .seconds(FileManager.default.fileExists(atPath: trace) ? 120 : 60)
        }
        try saveOutput("new", until: 2001)
        #expect(try await credentials.key { begin + .seconds(121) }.id == "old")
        #expect(try await credentials.key { begin + .seconds(180) }.id == "new")
    }

    @Test func `a profile with services needs an endpoint`() throws {
        try save("config", "[profile bank]\nservices = own")
        let settings = S3Settings(environment: ["HOME": home, "AWS_PROFILE": "bank"])
        #expect(throws: BackupError.self) { try S3Address(bucket: "bank", settings) }
        _ = try target(in: ModelWeb())
    }

    @Test func `a profile from Windows is read or refused, and never ignored`() throws {
        let text = "[default]\r\nendpoint_url = https://s3.bank.example\r\n"
        let (settings, path) = (S3Settings(environment: ["HOME": home]), home + "/.aws/config")
        try Data(("\u{FEFF}" + text).utf8).write(to: URL(filePath: path))
        #expect(try settings.readProfile() == ["endpoint_url": "https://s3.bank.example"])
        try text.write(toFile: path, atomically: false, encoding: .utf16)
        let error = #expect(throws: BackupError.self) { try settings.readProfile() }
        #expect(error?.description.contains("UTF-8") == true)
    }

    @Test func `a process without an end is killed`() async {
        var process = CredentialProcess("tail -f /dev/null", environment: [:])
        process.timeout = .milliseconds(20)
        let error = await #expect(throws: BackupError.self) { try await process.output() }
        #expect(error?.description.contains("takes over") == true)
    }
}
