import TenonCore
import Testing

@testable import TenonBackup

/// Lists, addresses and repetitions, with a model of the store.
@Suite struct S3Tests {
    private static func page(_ key: String, next: String? = nil) -> WebAnswer {
        let text = """
            <?xml version="1.0"?><ListBucketResult xmlns="urn:s3"><!-- <Key>no</Key> -->
            <IsTruncated>\(next != nil)</IsTruncated><Contents><Key >t/f/\(key)</Key></Contents>
            <NextContinuationToken>\(next ?? "")</NextContinuationToken></ListBucketResult>
            """
        return WebAnswer(status: 200, body: Bytes(text))
    }

    private func failure(of web: ModelWeb) async -> BackupError? {
        await #expect(throws: BackupError.self) { try await web.target().write("a", "1") }
    }

    @Test(arguments: ["r&amp;d&lt;é", "r&#38;d&#x3C;&#233;", "<![CDATA[r&d<é]]>"])
    func `keys and page tokens are XML text`(text: String) async throws {
        let web = ModelWeb { request, _ in
            request.query.hasPrefix("continuation-token=r%26d%3C%C3%A9&")
                ? Self.page("z") : Self.page(text, next: text)
        }
        #expect(try await web.target().list("f") == ["f/r&d<é", "f/z"])
    }

    @Test func `a cut, deep or typed document is no XML`() {
        let whole = Self.page("a").body
        for count in 0..<whole.count { #expect(XMLTexts(whole[0..<count]) == nil) }
        #expect(XMLTexts("<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>") == nil)
        #expect(
            XMLTexts(
                Bytes(String(repeating: "<a>", count: 99) + String(repeating: "</a>", count: 99)))
                == nil)
    }

    @Test func `a foreign page is read again, and a circle of pages is an error`() async throws {
        let web = ModelWeb {
            $1 == .zero ? WebAnswer(status: 200, body: "<html/>") : Self.page("a")
        }
        #expect(try await web.target().list("f") == ["f/a"])
        let circle = ModelWeb { request, _ in
            Self.page("a", next: request.query.contains("token=1") ? "2" : "1")
        }
        await #expect(throws: BackupError.self) { try await circle.target().list("f") }
        #expect(await circle.requests.count == 3)
    }

    @Test(arguments: [
        ("https://s3.test:9", "", "s3.test:9/bank/t/a"),
        ("https://s3.test:9", "virtual", "bank.s3.test:9/t/a"),
        ("", "", "bank.s3.us-east-1.amazonaws.com/t/a"),
        ("", "path", "s3.us-east-1.amazonaws.com/bank/t/a"),
    ])
    func `the style places the bucket`(endpoint: String, style: String, address: String) throws {
        let settings = S3Settings(environment: [
            "AWS_ENDPOINT_URL": endpoint, "AWS_S3_ADDRESSING_STYLE": style,
        ])
        let place = try S3Address(bucket: "bank", settings)
        #expect(place.origin.authority + place.path(of: "/t/a") == address)
    }

    @Test(arguments: [
        ("http://s3.test", "", false), ("http://s3.test:9", "true", true),
        ("http://127.0.0.1", "", true), ("http://[::1]:9", "", true),
    ])
    func `plain HTTP needs loopback or consent`(endpoint: String, consent: String, isUsed: Bool) {
        let settings = S3Settings(environment: [
            "AWS_ENDPOINT_URL": endpoint, "AWS_ALLOW_HTTP": consent,
        ])
        #expect(((try? S3Address(bucket: "bank", settings)) != nil) == isUsed)
    }

    @Test(arguments: [
        ("s3://key:hidden@bank/t", ""), ("s3://bank/t", "https://key:hidden@s3.test"),
    ])
    func `a password in an address is refused, and not shown`(location: String, endpoint: String) {
        let error = #expect(throws: BackupError.self) {
            try S3Target(
                location, environment: ["AWS_ENDPOINT_URL": endpoint],
                over: ModelWeb { _, _ in .done })
        }
        #expect(error?.description.contains("hidden") == false)
    }

    @Test func `a store that refuses the path style gets the bucket in the host`() async throws {
        let web = ModelWeb { request, _ in
            request.headers["host"] == "bank.s3.test"
                ? .done : .error(403, "SecondLevelDomainForbidden")
        }
        let target = try web.target()
        for name in ["a", "b"] { try await target.write(name, "1") }
        #expect(
            await web.addresses == ["s3.test/bank/t/a", "bank.s3.test/t/a", "bank.s3.test/t/b"])
    }

    @Test(arguments: [301, 302, 307, 308] as [UInt])
    func `a redirect moves one request, with its body`(status: UInt) async throws {
        let web = ModelWeb { request, _ in
            request.path == "/bank/t/a"
                ? WebAnswer(status: status, headers: ["location": "https://new.s3.test/r%26d"])
                : .done
        }
        let target = try web.target()
        for name in ["a", "b"] { try await target.write(name, "1") }
        try #require(
            await web.addresses == ["s3.test/bank/t/a", "new.s3.test/r%26d", "s3.test/bank/t/b"])
        let moved = await web.requests[1]
        #expect(
            moved.method == "PUT" && moved.body == "1" && moved.headers["host"] == "new.s3.test")
    }

    @Test(arguments: [
        ("https://s3.test", "S3.test:9", true), ("https://s3.test", "others3.test", false),
        ("https://s3.test", "s3.amazonaws.com", false), ("", "bank.s3.amazonaws.com", true),
        ("", "bank.s3-eu-west-1.amazonaws.com", true), ("", "s3.cn-north-1.amazonaws.com.cn", true),
        ("", "s3-1.us-east-1.elb.amazonaws.com", false), ("", "s3.amazonaws.com.test", false),
    ])
    func `a redirect stays within the store`(endpoint: String, host: String, isFollowed: Bool) async
    {
        let redirect = WebAnswer(status: 307, headers: ["location": "https://\(host)/b?hidden"])
        let web = ModelWeb { request, _ in request.path == "/b" ? .done : redirect }
        do {
            try await web.target(["AWS_ENDPOINT_URL": endpoint]).write("a", "1")
            #expect(isFollowed)
        } catch {
            #expect(!isFollowed && "\(error)".hasSuffix(host + "/b"))
        }
        #expect(await web.requests.count == (isFollowed ? 2 : 1))
    }

    @Test(arguments: [("http://new.s3.test/a", 1), ("/again", 6)])
    func `a redirect out of TLS or in a circle is an error`(location: String, requests: Int) async {
        let web = ModelWeb { _, _ in WebAnswer(status: 307, headers: ["location": location]) }
        #expect(await failure(of: web)?.description.contains("AWS_ENDPOINT_URL") == true)
        #expect(await web.requests.count == requests)
    }

    @Test(arguments: [
        WebAnswer(status: 301, headers: ["x-amz-bucket-region": "eu-1"]),
        .error(400, "AuthorizationHeaderMalformed", "<Region>eu-1</Region>"),
    ])
    func `the store's region is adopted, or else named`(refusal: WebAnswer) async throws {
        let web = ModelWeb { request, _ in request.region == "eu-1" ? .done : refusal }
        let target = try web.target()
        for name in ["a", "b"] { try await target.write(name, "1") }
        #expect(await web.requests.map(\.region) == ["us-east-1", "eu-1", "eu-1"])
        #expect(
            await failure(of: ModelWeb { _, _ in refusal })?.description.contains("region eu-1")
                == true)
    }

    @Test func `a request outlasts minutes of errors, with few and random pauses`() async throws {
        let server: ModelWeb.Server = { _, elapsed in
            if elapsed < .seconds(100) { return .error(503, "SlowDown") }
            if elapsed < .seconds(280) { throw BackupError(.target, "no connection") }
            return .done
        }
        let (one, other) = (ModelWeb(server), ModelWeb(server))
        for web in [one, other] { try await web.target().write("a", "1") }
        let pauses = await one.pauses
        #expect(await other.pauses != pauses)
        #expect(pauses.count < 70)
    }

    @Test func `patience ends, soon for a wrong address, and at once for a refusal`() async {
        let busy = ModelWeb { _, _ in .error(500, "InternalError") }
        let absent = ModelWeb { _, _ in throw BackupError(.target, "no connection") }
        let closed = ModelWeb { _, _ in .error(403, "AccessDenied") }
        for (web, seconds) in [(busy, 300...320), (absent, 3...10), (closed, 0...0)] {
            #expect(await failure(of: web)?.kind == .target)
            #expect(seconds.contains(Int(await web.elapsed.components.seconds)))
        }
    }

    @Test func `a list can begin after a name`() async throws {
        let web = ModelWeb { _, _ in Self.page("z") }
        #expect(try await web.target().list("f", after: "f/m") == ["f/z"])
        #expect(await web.requests.last?.query.hasSuffix("&start-after=t%2Ff%2Fm") == true)
    }

    @Test func `an expired token in the variables ends the agent`() async throws {
        let web = ModelWeb { request, elapsed in
            if elapsed > .zero { return .error(400, "ExpiredToken") }
            if request.method == "PUT" { return .done }
            return request.query.isEmpty ? .error(404, "NoSuchKey") : Self.page("")
        }
        let cluster = ModelCluster(seed: 1)
        try await cluster.create("a")
        var agent = try await BackupAgent(from: cluster, to: web.target(), .init())
        await web.pause(for: .seconds(1))
        let error = await #expect(throws: BackupError.self) {
            try await agent.run { result in
                Issue.record("the agent would continue after \(result)")
                return false
            }
        }
        #expect(error?.description.contains("ExpiredToken") == true)
    }
}
