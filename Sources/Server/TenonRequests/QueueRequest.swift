import TenonClient
import TenonCore
import TenonText

/// A step of a queue's worker, as `Docs/Reference/Records.md` describes it.
package struct QueueRequest: Sendable {
    private enum Work {
        case claim(limit: Int, after: Bytes?, blocks: Bool)
        case extend(Bytes)
        case finish([Bytes])
        case fail(Bytes, reason: String)
        case release([Bytes])
        case failedJobs(limit: Int, after: PageCursor?)
        case retry(Bytes)
    }

    private static let fields = [
        "claim": ["limit", "leaseMs", "attemptsMax", "after", "block"],
        "extend": ["job", "leaseMs"], "finish": ["jobs"],
        "fail": ["job", "reason", "attemptsMax", "retryPauseMs"], "release": ["jobs"],
        "failedJobs": ["limit", "after"], "retry": ["job"],
    ]
    private static let failedJobsMax = 1_000

    private let rules: QueueRules
    private let work: Work

    /// Returns nil if `name` is another operation.
    init?(_ name: String, _ json: JSON) throws(InputError) {
        guard let fields = Self.fields[name] else { return nil }
        try json.accept(["queue"] + fields + JSONRequest.commonFields, in: name)
        let longest = Limits.lifetimeMax.wholeMilliseconds
        rules = QueueRules(
            keys: QueueKeys(name: try json.textNeeded("queue")),
            attemptsMax: try json.count("attemptsMax", 1...Int(Int32.max))
                ?? QueueRules.attemptsDefault,
            retryPause: try json.count("retryPauseMs", 0...longest).map(TimeSpan.milliseconds)
                ?? QueueRules.retryPauseDefault,
            lease: try json.count("leaseMs", 1...longest).map(TimeSpan.milliseconds)
                ?? QueueRules.leaseDefault)
        work = try Self.work(name, json, rules.keys)
    }

    private static func work(_ name: String, _ json: JSON, _ keys: QueueKeys) throws(InputError)
        -> Work
    {
        func job(_ value: JSON?, in section: TupleKey) throws(InputError) -> Bytes {
            guard let key = value?.jobKey, section.prefixRange.keys.contains(key) else {
                throw InputError("\(name) needs the \"job\" of an earlier answer for this queue")
            }
            return key
        }
        func jobs() throws(InputError) -> [Bytes] {
            let items = try json.list("jobs")
            guard (1...QueueDesk.jobsMax).contains(items.count) else {
                throw InputError("\"jobs\" needs 1 to \(QueueDesk.jobsMax) items")
            }
            return try items.map { item throws(InputError) in try job(item, in: keys.leased) }
        }
        return switch name {
        case "claim":
            .claim(
                limit: try json.count("limit", 1...QueueDesk.jobsMax) ?? 1,
                after: try json.continuation(Base64.decode), blocks: try json.flag("block"))
        case "extend": .extend(try job(json["job"], in: keys.leased))
        case "finish": .finish(try jobs())
        case "fail":
            .fail(try job(json["job"], in: keys.leased), reason: try json.textNeeded("reason"))
        case "release": .release(try jobs())
        case "failedJobs":
            .failedJobs(
                limit: try json.count("limit", 1...failedJobsMax) ?? failedJobsMax,
                after: try json.continuation { PageCursor($0) })
        default: .retry(try job(json["job"], in: keys.failed))
        }
    }

    /// Executes the request, and returns the members of its answer.
    func perform(on keys: Keyspace) async throws -> [JSON.Member] {
        let desk = QueueDesk(of: rules, in: keys)
        switch work {
        case .claim(let limit, let position, let blocks):
            let (jobs, next) = try await desk.claim(limit: limit, after: position, blocks: blocks)
            return Self.members(of: jobs, next: Base64.encode(next))
        case .failedJobs(let limit, let cursor):
            let (jobs, next) = try await desk.failedJobs(limit: limit, after: cursor)
            return Self.members(of: jobs, next: next?.description)
        case .extend(let job): return [.init("held", .bool(try await desk.extend(job)))]
        case .finish(let jobs): try await desk.finish(jobs)
        case .fail(let job, let reason): try await desk.fail(job, because: reason)
        case .release(let jobs): try await desk.release(jobs)
        case .retry(let job): try await desk.retry(job)
        }
        return []
    }

    private static func members(of jobs: [QueueDesk.Job], next: String?) -> [JSON.Member] {
        let objects = jobs.map { job in
            JSON.object([
                .init("job", .string(Base64.encode(job.key))), .init("id", .string(job.id)),
                job.reason.map { .init("reason", .string($0)) }
                    ?? .init("attempt", .integer(job.attempt)),
                .init("message", bytes: job.message),
            ])
        }
        return [.init("jobs", .array(objects))] + (next.map { [.init("next", .string($0))] } ?? [])
    }
}

extension JSON {
    /// The key that the `job` of an answer stands for; nil for any other value.
    var jobKey: Bytes? {
        guard case .string(let text) = self else { return nil }
        return Base64.decode(text, bytesMax: Limits.keyBytesMax)
    }
}
