internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The result of a call: any answer except a refusal, or an error.
enum CallResult: Sendable {
    case success(Answer)
    case failure(TenonError)

    /// Converts the end of a call, so that a failure has the public error.
    init(_ end: CallEnd) {
        switch end {
        case .success(let answer): self = .success(answer)
        case .failure(let error): self = .failure(TenonError(error))
        }
    }

    /// Returns the answer, or throws the error.
    func get() throws(TenonError) -> Answer {
        switch self {
        case .success(let answer): return answer
        case .failure(let error): throw error
        }
    }
}

extension TenonError {
    /// Creates the public form of an error of ``Dispatch``.
    init(_ error: CallError) {
        let kind: Kind =
            switch error.kind {
            case .unavailable: .unavailable
            case .overloaded: .overloaded
            case .conflict: .conflict
            case .invalid: .invalid
            case .tooLarge: .tooLarge
            case .diskFull: .diskFull
            case .quotaExceeded: .quotaExceeded
            case .sessionExpired: .sessionExpired
            case .historyGone: .historyGone
            case .denied: .denied
            case .cancelled: .cancelled
            case .moved: .moved
            }
        self.init(
            kind, error.outcome == .unknown ? .unknown : .notApplied, error.message,
            retryAfter: error.retryAfter.map { .nanoseconds(Int64(clamping: $0.nanoseconds)) })
        if error.isHistoryReplaced { self = because(.historyReplaced) }
    }
}
