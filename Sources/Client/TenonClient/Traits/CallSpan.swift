#if Tracing
    internal import TenonCore
    internal import TenonDispatch
    internal import TenonWire
    internal import Tracing

    /// The span of a call and all its attempts, for the program's tracer.
    ///
    /// A span gets only the names of the keyspace and the cluster, and names from fixed lists.
    /// Even the message of an error could show data.
    struct CallSpan {
        /// Nil before the first call, and in a program without a tracer.
        private var span: (any Tracing.Span)?
        private let endpoint: Endpoint?
        private let published: PublishedDirectory

        /// - Parameter endpoint: the first endpoint of the client, which stands for the cluster.
        init(to endpoint: Endpoint?, in published: PublishedDirectory) {
            self.endpoint = endpoint
            self.published = published
        }

        /// Adds a call to the span, and returns it. The first call starts and names the span.
        mutating func add(_ call: Call) -> Call {
            guard span == nil else { return call }
            let tracer = InstrumentationSystem.tracer
            guard !(tracer is NoOpTracer) else { return call }
            let started = tracer.startSpan("tenon \(call.kind)", ofKind: .client)
            started.updateAttributes { attributes in
                attributes["db.system.name"] = "tenon"
                attributes["db.operation.name"] = "\(call.kind)"
                attributes["db.namespace"] = call.keyspace(in: published.directory)
                attributes["server.address"] = endpoint?.host
                attributes["server.port"] = endpoint?.port
            }
            span = started
            return call
        }

        /// Ends the span with the result of its call.
        func end(_ result: CallResult) {
            if case .failure(let error) = result { end(error) } else { span?.end() }
        }

        /// Ends the span with the result of its prepares.
        func end(_ result: VoteCollector.End) {
            if case .failure(let error) = result { end(error) } else { span?.end() }
        }

        private func end(_ error: TenonError) {
            guard let span else { return }
            // The client repeats a call whose tablet has moved, so the program sees no error.
            if error.kind != .moved {
                span.updateAttributes { attributes in
                    attributes["error.type"] = error.kind.description
                    attributes["tenon.outcome"] = error.outcome.rawValue
                }
                span.setStatus(SpanStatus(code: .error))
            }
            span.end()
        }
    }
#endif
