import TenonClient
import TenonDrills
import TenonLocalCluster
import TenonSecurity
import TenonText

/// Runs the commands of `Tests/Clients/conductor.py` with the Swift library.
@main
struct Driver {
    /// The error of an application.
    struct Thrown: Error {}

    let keys: Keyspace
    let proxies: [ClientProxy]
    var lock: HeldLock?
    var job: Job?

    static func main() async throws {
        var next = try await Command.read()
        while let connect = next {
            let cluster = try LocalCluster.open(directory: connect.text("folder") ?? "")
            let proxies = try connect.number("loseOneIn").map {
                try ClientProxy.starting(to: cluster, dropsOneIn: Int($0))
            }
            defer { for proxy in proxies ?? [] { proxy.stop() } }
            var configuration = cluster.clientConfiguration
            configuration.timeout = connect.timeout ?? configuration.timeout
            configuration.certificates = connect.text("certificates") ?? configuration.certificates
            next = try await withTenonClient(
                endpoints: proxies?.map(\.address) ?? connect.addresses ?? cluster.endpoints,
                configuration: configuration
            ) { tenon in
                let driver = Driver(keys: tenon.keyspace("default"), proxies: proxies ?? [])
                return try await serve(after: "open") { try await driver.run($0) }
            }
        }
    }

    /// Sends `first`, and answers commands. Returns the command that ends the scope.
    @discardableResult
    static func serve(after first: JSON, _ run: (Command) async throws -> JSON)
        async throws -> Command?
    {
        Command.answer(first)
        while let command = try await Command.read() {
            if ["connect", "commit", "throw", "end"].contains(command.op) { return command }
            do {
                Command.answer(try await run(command))
            } catch let error as TenonError {
                Command.answer(.shown(error))
            } catch is Thrown {
                Command.answer("thrown")
            }
        }
        return nil
    }

    func run(_ command: Command) async throws -> JSON {
        switch command.op {
        case "get":
            return .shown(try await keys.get(command.bytes("key"), timeout: command.timeout)?.bytes)
        case "version":
            return try await keys.get(command.bytes("key")).map { .version($0.version) } ?? .null
        case "getMany":
            return .array(try await keys.getMany(command.keys()).map { .shown($0?.bytes) })
        case "scan":
            var values: [JSON] = []
            for try await item in keys.scan(try command.range()) {
                if values.count == command.limit { break }
                values.append(.shown(item.value.bytes))
            }
            return .array(values)
        case "page":
            let cursor = command.text("after").flatMap { PageCursor($0) }
            let page = try await keys.page(
                command.range(), limit: command.limit ?? 0, after: cursor)
            return [
                "values": .array(page.items.map { .shown($0.value.bytes) }),
                "next": page.next.map { .string($0.description) } ?? .null,
            ]
        case "pack": return .string(try command.bytes("key").hexadecimalText)
        case "unpack":
            let key = try TupleKey(bytes: Base64.decode(command.text("base64") ?? "") ?? Bytes())
            return .bool(key.parts == command.json["key"].flatMap { TupleKey(json: $0) }?.parts)
        case "deleteAll":
            return .bool(try await keys.deleteRange(from: Bytes(), to: nil).isAtomic)
        case "lost": return .integer(proxies.map(\.dropped).reduce(0, +))
        case "transfers": return .integer(try await transfers(command))
        case "ledger": return try await keepBooks(command)
        case "failedJobs", "retry": return try await failedJobs(command)
        case "record", "find":
            return try await keys.snapshot(of: [Bill.table]) {
                try await Self.read(command, in: $0)
            }
        case "buildIndexes":
            try await keys.buildIndexes(of: Bill.table)
            return .null
        case "dropIndex":
            try await keys.dropIndex(command.text("index") ?? "", of: Bill.table)
            return .null
        case "slowScan": return try await scanSlowly(command)
        case "transaction", "once", "snapshot", "watch", "lock", "consume":
            return try await open(command)
        default: return try await write(command)
        }
    }

    private func write(_ command: Command) async throws -> JSON {
        if command.op == "deleteRange" {
            return .bool(try await keys.deleteRange(prefix: command.bytes("prefix")).isAtomic)
        }
        let (key, condition) = (try command.bytes("key"), try command.condition())
        switch (command.op, command.duration("expiresInMs"), lock) {
        case ("put", let lifetime?, _):
            let value = try command.bytes("value")
            return .version(try await keys.put(key, value, expiresIn: lifetime, if: condition))
        case ("put", nil, _):
            let value = try command.bytes("value")
            return .version(try await keys.put(key, value, if: condition, timeout: command.timeout))
        case ("delete", _, _): return .bool(try await keys.delete(key, if: condition).found)
        case ("add", let lifetime, _):
            let amount = command.number("amount") ?? 0
            guard let lifetime else {
                return .integer(try await keys.add(amount, to: key, within: command.bounds))
            }
            let ttl: SumLifetime =
                command.json["keep"] == nil ? .keep(orSet: lifetime) : .set(lifetime)
            return .integer(try await keys.add(amount, to: key, lifetime: ttl))
        case ("guarded", _, let lock?):
            let step = TransactionStep.put(key, try command.bytes("value"))
            return .bool(try await keys.transaction(if: [lock.condition], then: [step]).succeeded)
        default: throw Command.Wrong(json: command.json)
        }
    }

    /// Opens a scope, and returns the answer to the command that ends it.
    private func open(_ command: Command) async throws -> JSON {
        switch command.op {
        case "transaction":
            return .string(try await keys.transaction(timeout: command.timeout, work))
        case "once":
            let request = try command.request()
            let result: String = try await keys.transaction(
                once: command.bytes("key"), request: request,
                keepsDecline: command.json["keepsDecline"] != nil, work)
            return .string(result)
        case "snapshot":
            _ = try await keys.snapshot(of: [command.bytes("prefix")]) { scope in
                try await Self.serve(after: "open") { try await Self.read($0, in: scope) }
            }
        case "watch": try await watch(command)
        case "consume": try await consume(command)
        default:
            _ = try await keys.withLock(
                command.bytes("key"), lease: command.duration("leaseMs") ?? .zero,
                waitingAtMost: command.duration("waitMs")
            ) { lock in
                let holder = Driver(keys: keys, proxies: proxies, lock: lock)
                return try await Self.serve(after: .version(lock.token)) {
                    try await holder.run($0)
                }
            }
        }
        return "closed"
    }

    private func watch(_ command: Command) async throws {
        let position = try command.text("after").flatMap(Base64.decode).map {
            try WatchPosition(bytes: $0)
        }
        var events = try await keys.watch(command.range(), after: position, inOrder: true)
            .makeAsyncIterator()
        try await Self.serve(after: "open") { command in
            guard command.op == "next" else { return try await run(command) }
            guard let event = try await events.next() else { return .null }
            return [
                "changes": .array(event.changes.map { .shown($0) }),
                "position": .string(Base64.encode(event.position.bytes)),
            ]
        }
    }

    /// Scans a snapshot, and waits for `end` after the first item. Returns the count of each value.
    private func scanSlowly(_ command: Command) async throws -> JSON {
        let version = try await keys.snapshot(of: [command.bytes("prefix")]) { $0.version }
        var counts: [String: Int] = [:]
        for try await item in keys.scan(try command.range(), at: version) {
            if counts.isEmpty { try await Self.serve(after: "open") { try await run($0) } }
            counts[item.value.text ?? "", default: 0] += 1
        }
        return try .encoded(counts)
    }

    private static func read(_ command: Command, in scope: some ReadScope) async throws -> JSON {
        switch command.op {
        case "get": .shown(try await scope.get(command.bytes("key"))?.bytes)
        case "getMany": .array(try await scope.getMany(command.keys()).map { .shown($0?.bytes) })
        case "scan":
            .array(
                try await scope.scan(command.range(), limit: command.limit).map {
                    .shown($0.value.bytes)
                })
        case "record":
            try .encoded(await scope.get(command.decoded("id", as: Int.self), from: Bill.table))
        case "find": try .encoded(await find(command, in: scope).map(\.id))
        default: throw Command.Wrong(json: command.json)
        }
    }

    private func work(_ tx: TransactionScope) async throws -> String {
        let end = try await Self.serve(after: "run") { command in
            let amount = command.number("amount") ?? 0
            switch command.op {
            case "put":
                let lifetime = command.duration("expiresInMs")
                tx.put(try command.bytes("key"), try command.bytes("value"), expiresIn: lifetime)
            case "delete": tx.delete(try command.bytes("key"))
            case "add": tx.add(amount, to: try command.bytes("key"), within: command.bounds)
            case "adjust": tx.adjust(try command.bytes("key"), by: amount, within: command.bounds)
            case "append": tx.append(to: try command.bytes("key"), try command.bytes("value"))
            case "insert", "store": try await Self.store(command, in: tx)
            case "remove":
                try await tx.delete(command.decoded("id", as: Int.self), from: Bill.table)
            case "enqueue": try await Self.enqueue(command, in: tx)
            case "finish":
                guard let job else { throw Command.Wrong(json: command.json) }
                try await tx.finish(job)
            default: return try await Self.read(command, in: tx)
            }
            return .null
        }
        guard let end, end.op == "commit" else { throw Thrown() }
        return end.text("result") ?? "done"
    }

    /// Returns the number of transfers that have moved money.
    private func transfers(_ command: Command) async throws -> Int {
        try await withThrowingTaskGroup(of: Int.self) { group in
            for worker in 0..<(command.number("workers") ?? 0) {
                group.addTask {
                    var moved = 0
                    for _ in 0..<(command.number("each") ?? 0) {
                        do {
                            try await transfer(
                                command, reads: worker < command.number("readers") ?? 0)
                            moved += 1
                        } catch let error as TenonError where error.kind == .conditionFailed {
                            continue
                        } catch is Thrown {
                            continue
                        }
                    }
                    return moved
                }
            }
            return try await group.reduce(0, +)
        }
    }

    private func transfer(_ command: Command, reads: Bool) async throws {
        let accounts = command.number("accounts") ?? 0
        let first = Int64.random(in: 0..<accounts)
        let second = (first + .random(in: 1..<accounts)) % accounts
        let (from, to, amount) = ("bank/\(first)", "bank/\(second)", Int64.random(in: 1...50))
        try await keys.transaction { tx in
            if let counter = command.text("counter") { tx.adjust(counter, by: 1) }
            guard reads else {
                tx.adjust(from, by: -amount, within: (command.number("min") ?? .min) ... .max)
                tx.adjust(to, by: amount)
                return
            }
            let balances = try await tx.getMany([from, to]).map { Int64($0?.text ?? "") ?? 0 }
            guard balances[0] - amount >= command.number("min") ?? .min else { throw Thrown() }
            tx.put(from, "\(balances[0] - amount)")
            tx.put(to, "\(balances[1] + amount)")
        }
    }
}
