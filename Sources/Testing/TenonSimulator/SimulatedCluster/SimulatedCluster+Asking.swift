package import TenonCore
internal import TenonDirectory
internal import TenonNode
package import TenonWire

/// Calls that let virtual time pass until the answer arrives, so that tests read like a script.
extension SimulatedCluster {
    /// The founding tablet that contains `key`.
    package func tablet(holding key: Bytes) -> TabletID {
        let tablets = InitialDirectory.tablets(count: options.tabletCount)
        let place = tablets.lastIndex { $0.lower <= key } ?? 0
        return tablets[place].id
    }

    /// Makes a call and returns its result.
    package func call(
        _ body: RequestBody, tablet: TabletID = InitialDirectory.firstTablet,
        within timeout: TimeSpan = .seconds(5)
    ) -> CallResult {
        var result: CallResult?
        client.start(body, tablet: tablet, within: timeout) { result = $0 }
        _ = run(within: timeout * 2) { result != nil }
        guard let result else { preconditionFailure("a call did not end at its deadline") }
        return result
    }

    /// Writes through the cluster's client, and returns the result.
    package func write(
        _ operation: Operation, tablet: TabletID, within timeout: TimeSpan = .seconds(5)
    ) -> CallResult {
        call(client.write(operation), tablet: tablet, within: timeout)
    }

    /// Puts a value. Returns its version if the write was acknowledged, and nil otherwise.
    package func put(
        _ key: Bytes, _ value: Bytes, if condition: Condition = .none,
        within timeout: TimeSpan = .seconds(5)
    ) -> Timestamp? {
        let operation = Operation.put(key: key, value: value, condition: condition)
        let result = write(operation, tablet: tablet(holding: key), within: timeout)
        guard case .answer(.outcome(.written(let version), _)) = result else { return nil }
        return version
    }

    /// Reads the newest value of a key.
    package func get(
        _ key: Bytes, within timeout: TimeSpan = .seconds(5)
    ) -> CallResult {
        call(.get(key: key, at: nil), tablet: tablet(holding: key), within: timeout)
    }

    /// Reads a value as text. Returns nil if there is no value or no answer.
    package func text(of key: Bytes, within timeout: TimeSpan = .seconds(5)) -> String? {
        guard case .answer(.value(let value?, _)) = get(key, within: timeout) else { return nil }
        return String(decoding: value.bytes.array, as: UTF8.self)
    }

    /// Sends a request to a node without retries. Returns nil if the node does not answer in time.
    package func ask(
        _ node: Int, _ body: RequestBody, tablet: TabletID = InitialDirectory.firstTablet,
        within timeout: TimeSpan = .seconds(2)
    ) -> Answer? {
        ask(node, Request(header: header(tablet, within: timeout), body: body), within: timeout)
    }

    /// Returns the header of a request to a tablet that has never changed.
    func header(_ tablet: TabletID, within timeout: TimeSpan) -> RequestHeader {
        RequestHeader(
            epoch: epoch, timeoutMilliseconds: UInt32(timeout.wholeMilliseconds), tablet: tablet,
            generation: .first)
    }

    /// Sends a request with the caller's own header to a node, without retries.
    package func ask(
        _ node: Int, _ request: Request, as credential: Credential = .insecure,
        within timeout: TimeSpan = .seconds(2)
    ) -> Answer? {
        var writer = ByteWriter()
        writer.frame(.request, id: RequestID(1)) { request.encode(to: &$0) }
        let result = sendRaw(writer.take(), to: node, as: credential, within: timeout)
        guard case .answer(let answer)? = result else { return nil }
        return answer
    }

    /// Sends a request about the first tablet to a node, and does not wait for the answer.
    package func send(_ body: RequestBody, to node: Int) {
        guard let process = host(node).process else { return }
        let link = ClientLink(self, process, receive: { _ in }, closed: {})
        link.send([body], header(InitialDirectory.firstTablet, within: .seconds(1)))
    }

    /// The result of ``sendRaw(_:to:as:within:)``.
    package enum RawResult: Sendable {
        case answer(Answer)
        case closed(goodbye: String?)
    }

    /// Sends arbitrary bytes on a new client connection. Waits for an answer or the end of the
    /// connection, and returns nil if neither comes in time.
    package func sendRaw(
        _ bytes: [UInt8], to node: Int, as credential: Credential = .insecure,
        within timeout: TimeSpan = .seconds(2)
    ) -> RawResult? {
        guard let process = host(node).process else { return nil }
        var result: RawResult?
        var goodbye: String?
        let link = ClientLink(self, process, as: credential) { frame in
            switch frame.kind {
            case .answer: result = .answer(decoded("an answer") { try Answer(from: frame.body) })
            case .goodbye: goodbye = decoded("a goodbye") { try Goodbye(from: frame.body) }.reason
            default: break
            }
        } closed: {
            if result == nil { result = .closed(goodbye: goodbye) }
        }
        link.sendToNode(bytes)
        _ = run(within: timeout) { result != nil }
        return result
    }

}

/// State that the running nodes report.
extension SimulatedCluster {
    /// The status of a tablet on a node; nil if the node is down.
    package func status(
        _ node: Int, _ tablet: TabletID = InitialDirectory.firstTablet
    ) -> NodeStatus.Tablet? {
        host(node).node?.status(now: now).tablets.first { $0.tablet == tablet }
    }

    /// The node that serves as the tablet's leader in the highest term; nil if there is no such
    /// leader.
    package func leader(of tablet: TabletID = InitialDirectory.firstTablet) -> Int? {
        let leaders = hosts.indices.map { $0 + 1 }.compactMap { node in
            host(node).node?.probeServingTerm(of: tablet).map { (node, $0) }
        }
        return leaders.max { $0.1 < $1.1 }?.0
    }

    /// Lets time pass until every founding tablet has a leader that serves.
    package func awaitLeaders(within span: TimeSpan = .seconds(10)) -> Bool {
        let tablets = InitialDirectory.tablets(count: options.tabletCount).map(\.id)
        return run(within: span, every: .milliseconds(5)) {
            tablets.allSatisfy { leader(of: $0) != nil }
        }
    }

    /// Starts all nodes, and waits for the leaders.
    package func form() -> Bool {
        startAll()
        return awaitLeaders()
    }

    /// Lets time pass until all running nodes have applied the same entries of all founding
    /// tablets.
    package func awaitEqualReplicas(within span: TimeSpan = .seconds(20)) -> Bool {
        let tablets = InitialDirectory.tablets(count: options.tabletCount).map(\.id)
        return run(within: span, every: .milliseconds(5)) {
            tablets.allSatisfy { tablet in
                let states = hosts.indices.compactMap { status($0 + 1, tablet) }
                return Set(states.map(\.applied)).count == 1
                    && states.allSatisfy { $0.applied == $0.last }
            }
        }
    }
}
