internal import TenonCore
internal import TenonWire

/// The facts about the work of a ``Call`` that each of its attempts needs.
struct CallFacts {
    /// The largest content of a request in a batch, in bytes. The rest of a payload is for the
    /// session.
    private static var batchedBytesMax: Int { RequestBatch.payloadBytesMax - 128 }

    private(set) var answers = AnswerKinds.outcome
    private(set) var isWrite = true
    private(set) var kind = RequestKind.txn
    private(set) var byteCount = 64
    private(set) var mayBeStale = false
    private(set) var batchKind: RequestBatch.Kind?

    /// Looks only once into the work of the frequent calls.
    @inline(never)
    init(of work: borrowing Call.Work) {
        switch copy work {
        case .ask(.get(let key, .none, .none)):
            answers = .value
            isWrite = false
            kind = .get
            join(.gets, bytes: key.count)
        case .write(.put(let key, let value, let condition)):
            kind = .put
            byteCount = key.count + value.count
            join(.puts, bytes: byteCount + condition.byteCount)
        case .write(.transaction(let steps)):
            byteCount = steps.byteCount
            join(.transactions, bytes: byteCount)
        case .write(.step(.prepare(let prepare))):
            byteCount = prepare.part.byteCount
            let listBytes = 16 * prepare.participants.count + 2 * prepare.places.count
            join(.transactions, bytes: byteCount + listBytes)
        default:
            answers = work.answers
            isWrite = work.isWrite
            kind = work.kind
            byteCount = work.byteCount
            mayBeStale = work.mayBeStale
        }
    }

    private mutating func join(_ batch: RequestBatch.Kind, bytes: Int) {
        if bytes <= Self.batchedBytesMax { batchKind = batch }
    }
}

extension Call.Work {
    fileprivate var mayBeStale: Bool {
        if case .ask(let body) = self { body.staleness != .none } else { false }
    }

    fileprivate var isWrite: Bool {
        switch self {
        case .write, .ask(.direct), .ask(.injectFault), .ask(.clearFaults), .ask(.acceptClock):
            true
        case .ask: false
        }
    }

    fileprivate var kind: RequestKind {
        switch self {
        case .write(.put): .put
        case .write(.delete): .delete
        case .write(.deleteRange): .deleteRange
        case .write: .txn
        case .ask(let body): RequestKind(body)
        }
    }

    fileprivate var byteCount: Int {
        switch self {
        case .write(let operation): operation.steps?.byteCount ?? 64
        case .ask(.getMany(let keys, _, _)): keys.reduce(0) { $0 + $1.count }
        case .ask(.cut(let cut)): cut.keys.reduce(64) { $0 + $1.count }
        case .ask: 64
        }
    }
}

/// A set of answer kinds, with one bit for each kind. A refusal has no bit, because it fits every
/// request.
struct AnswerKinds: OptionSet {
    let rawValue: UInt16

    static let outcome = AnswerKinds(rawValue: 1)
    static let value = AnswerKinds(rawValue: 2)
    static let values = AnswerKinds(rawValue: 4)
    static let page = AnswerKinds(rawValue: 8)
    static let directory = AnswerKinds(rawValue: 16)
    static let status = AnswerKinds(rawValue: 32)
    static let done = AnswerKinds(rawValue: 64)
    static let document = AnswerKinds(rawValue: 128)
    static let changes = AnswerKinds(rawValue: 256)

    /// Whether the kind of `answer` fits the request. Any other kind violates the protocol.
    func accept(_ answer: Answer) -> Bool { isSuperset(of: answer.kind) }
}

extension Call.Work {
    /// The kinds of answers that fit this request.
    fileprivate var answers: AnswerKinds {
        switch self {
        case .write: .outcome
        case .ask(.get): .value
        case .ask(.getMany): .values
        case .ask(.scan): .page
        case .ask(.watch): .changes
        case .ask(.describe): .directory
        case .ask(.status): .status
        case .ask(.keys), .ask(.cut): .document
        case .ask(.accessReport), .ask(.activity), .ask(.security), .ask(.monitor), .ask(.backup),
            .ask(.lifetime):
            .document
        case .ask(.transferLeadership), .ask(.injectFault), .ask(.clearFaults), .ask(.acceptClock):
            .done
        case .ask(.contentDigest), .ask(.compact), .ask(.direct): [.done, .outcome]
        // The client never sends this case. It sends writes as ``write(_:)``, which gets its
        // session later.
        case .ask(.write): []
        }
    }
}

extension Answer {
    /// The kind of this answer; empty for a refusal.
    fileprivate var kind: AnswerKinds {
        switch self {
        case .outcome: .outcome
        case .value: .value
        case .values: .values
        case .page: .page
        case .changes: .changes
        case .directory: .directory
        case .status: .status
        case .done: .done
        case .document: .document
        case .refusal: []
        }
    }
}
