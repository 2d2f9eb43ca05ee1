// `deploy/test --long traits` runs these tests.
#if Tracing && ServiceLifecycle && Configuration
    import Configuration
    import InMemoryTracing
    import Logging
    import ServiceLifecycle
    import TenonCore
    import TenonTestTraits
    import TenonWire
    import Testing
    import Tracing
    import UnixSignals

    @testable import TenonClient

    /// The example of SwiftServers.md, which is only compiled.
    func serve(_ makeServer: (TenonClient) -> any Service) async throws {
        let reader = ConfigReader(provider: EnvironmentVariablesProvider()).scoped(to: "tenon")
        let tenon = try await TenonClient(
            endpoints: Endpoint.list(reader: reader), configuration: .init(reader: reader))
        try await ServiceGroup(
            services: [tenon, makeServer(tenon)], gracefulShutdownSignals: [.sigterm],
            logger: Logger(label: "bank")
        ).run()
    }

    @Suite(.waits) struct TraitTests {
        private func reader(_ variables: [String: String]) -> ConfigReader {
            ConfigReader(provider: EnvironmentVariablesProvider(environmentVariables: variables))
                .scoped(to: "tenon")
        }

        private func withNodes(_ body: (FakeCluster, TenonClient) async throws -> Void) async throws
        {
            let nodes = try await FakeCluster(nodes: 1, border: "m")
            var configuration = TenonClient.Configuration()
            (configuration.isInsecure, configuration.timeout) = (true, .seconds(600))
            try await withTenonClient(endpoints: nodes.endpoints, configuration: configuration) {
                try await body(nodes, $0)
            }
            try await nodes.stop()
        }

        @Test func `each setting is read, and a missing one keeps its default`() async throws {
            let reader = reader([
                "TENON_ENDPOINTS": "a:1,[::1]:2", "TENON_TIMEOUT": "1.5s",
                "TENON_CONNECT_TIMEOUT": "2s", "TENON_SILENCE_BOUND": "300ms",
                "TENON_RETRY_PAUSE_MIN": "4ms", "TENON_RETRY_PAUSE_MAX": "50ms",
                "TENON_LOCALITY": "city=a", "TENON_CERTIFICATES": "certs", "TENON_TOKEN": "secret",
                "TENON_CALLS_IN_FLIGHT_MAX": "7", "TENON_BYTES_IN_FLIGHT_MAX": "100000000",
                "TENON_IS_INSECURE": "true",
            ])
            let read = try await TenonClient.Configuration(reader: reader)
            #expect(
                [
                    read.timeout, read.connectTimeout, read.silenceBound, read.retryPauseMin,
                    read.retryPauseMax,
                ] == [1_500, 2_000, 300, 4, 50].map { Duration.milliseconds($0) })
            #expect(read.locality == "city=a" && read.certificates == "certs" && read.isInsecure)
            #expect(read.callsInFlightMax == 7 && read.bytesInFlightMax == 100_000_000)
            #expect(read.token.revealed == "secret")
            #expect(try await Endpoint.list(reader: reader).map(\.port) == [1, 2])
            let plain = try await TenonClient.Configuration(reader: self.reader([:]))
            #expect(plain.timeout == TenonClient.Configuration().timeout && !plain.isInsecure)
        }

        @Test(arguments: [
            ("TENON_TIMEOUT", "5", "timeout"), ("TENON_IS_INSECURE", "perhaps", "isInsecure"),
            ("TENON_CALLS_IN_FLIGHT_MAX", "many", "callsInFlightMax"),
            ("TENON_CALLS_IN_FLIGHT_MAX", "0", "callsInFlightMax"),
            ("TENON_ENDPOINT", "a:1", "endpoints"), ("TENON_ENDPOINTS", "nowhere", "nowhere"),
        ])
        func `a wrong setting is named`(variable: String, value: String, name: String) async {
            let reader = reader([variable: value])
            let error = await #expect(throws: TenonError.self) {
                _ = try await TenonClient.Configuration(reader: reader)
                _ = try await Endpoint.list(reader: reader)
            }
            #expect(error?.kind == .invalid)
            #expect(error?.message.contains(name) == true)
        }

        /// Stops its group, and writes a key during the shutdown.
        private struct LastWriter: Service {
            let keys: Keyspace
            let started: AsyncStream<Void>.Continuation

            func run() async throws {
                started.finish()
                try await gracefulShutdown()
                try await keys.put("last", "1")
            }
        }

        @Test func `a group closes the client after the services that use it`() async throws {
            try await withNodes { nodes, tenon in
                let (start, started) = AsyncStream.makeStream(of: Void.self)
                let keys = tenon.keyspace("default")
                let group = ServiceGroup(
                    services: [tenon, LastWriter(keys: keys, started: started)],
                    logger: Logger(label: "test"))
                async let run: Void = group.run()
                for await _ in start {}
                await group.triggerGracefulShutdown()
                try await run
                #expect(nodes.state.withLock { $0.values["last"] != nil })
                await #expect(throws: TenonError.self) { try await keys.get("last") }
            }
        }

        @Test func `a cancelled service closes the client`() async throws {
            try await withNodes { _, tenon in
                let service = Task { await tenon.run() }
                service.cancel()
                await service.value
                await #expect(throws: TenonError.self) {
                    try await tenon.keyspace("default").get("a")
                }
            }
        }

        @Test func `a call and its retries have one span below the caller's`() async throws {
            try await withNodes { nodes, tenon in
                let (tracer, keys) = (InMemoryTracer(), tenon.keyspace("default"))
                nodes.set { $0.faults = [.dropAnswer] }
                try await withTracer(tracer) {
                    try await withSpan("payment") { _ in
                        try await keys.put("alice", "100")
                        _ = try await keys.get("alice")
                    }
                }
                let spans = tracer.finishedSpans
                try #require(spans.map(\.operationName) == ["tenon put", "tenon get", "payment"])
                #expect(spans[0].parentSpanID == spans[2].spanID && spans[0].kind == .client)
                let texts = [
                    "db.system.name": "tenon", "db.operation.name": "put",
                    "db.namespace": "default", "server.address": "127.0.0.1",
                ]
                for (name, text) in texts {
                    #expect(spans[0].attributes.get(name) == .string(text))
                }
                #expect(spans[0].attributes.get("server.port") != nil)
                #expect(spans[0].attributes.count == 5)
                #expect(spans[0].status == nil)
            }
        }

        @Test(arguments: [["alice"], ["alice", "zoe"]])
        func `a failed span has the kind and the outcome, but no message`(names: [String])
            async throws
        {
            try await withNodes { nodes, tenon in
                let (tracer, keys) = (InMemoryTracer(), tenon.keyspace("default"))
                try await keys.put("first", "1")
                nodes.set { $0.faultOf = { _ in .refuse(Refusal(.denied, "not alice")) } }
                await #expect(throws: TenonError.self) {
                    try await withTracer(tracer) {
                        try await keys.transaction(then: names.map { .put($0, "100") })
                    }
                }
                try #require(tracer.finishedSpans.count == 1 && tracer.activeSpans.isEmpty)
                let span = tracer.finishedSpans[0]
                #expect(span.attributes.get("error.type") == .string("denied"))
                #expect(span.attributes.get("tenon.outcome") != nil && span.attributes.count == 7)
                #expect(span.status == SpanStatus(code: .error) && span.errors.isEmpty)
            }
        }
    }
#endif
