internal import TenonCore

/// The text form of faults, for people and for replay files.
extension FaultSchedule.Event: CustomStringConvertible {
    package var description: String { "\(beginsAt) \(lasts) \(fault)" }

    /// Parses "beginsAt lasts fault". Returns nil if the words are not a fault.
    package init?(words: ArraySlice<String>) {
        var words = FaultWords(words: words)
        guard let beginsAt = try? words.number(), let lasts = try? words.number(),
            let fault = try? words.fault(), words.isAtEnd
        else { return nil }
        self.init(beginsAt: beginsAt, lasts: lasts, fault)
    }
}

extension FaultTarget: CustomStringConvertible {
    package var description: String {
        switch self {
        case .nodes(let nodes): nodes.map { "n\($0)" }.joined(separator: ",")
        case .leader: "leader"
        }
    }

    fileprivate init?(_ word: String) {
        if word == "leader" {
            self = .leader
            return
        }
        let parts = word.split(separator: ",").map { $0.hasPrefix("n") ? Int($0.dropFirst()) : nil }
        let nodes = parts.compactMap(\.self)
        guard !nodes.isEmpty, nodes.count == parts.count else { return nil }
        self = .nodes(nodes)
    }
}

extension Fault: CustomStringConvertible {
    package var description: String {
        switch self {
        case .crash(let target): "crash \(target)"
        case .stop(let target): "stop \(target)"
        case .powerCut(let target, let survival): "power-cut \(target) \(survival)"
        case .dieAt(let target, let operations, let survival):
            "die-at \(target) \(operations) " + (survival.map { "\($0)" } ?? "killed")
        case .pause(let target): "pause \(target)"
        case .throttle(let target, let runs, let stops): "throttle \(target) \(runs) \(stops)"
        case .handOver(let target, let node, let late): "hand-over \(target) \(node) \(late)"
        case .wipe(let target): "wipe \(target)"
        case .rollBack(let target): "roll-back \(target)"
        case .absence(let target, let mebibytes, let valueBytes):
            "absence \(target) \(mebibytes) \(valueBytes)"
        case .stranger(let node, let seed): "stranger \(node) \(seed)"
        case .deafClient(let requests, let valueBytes): "deaf-client \(requests) \(valueBytes)"
        case .cut(let ways, let isBreaking):
            "cut " + ways.map { "\($0.from)>\($0.to)" }.joined(separator: ",")
                + (isBreaking ? " breaking" : " holding")
        case .isolate(let target): "isolate \(target)"
        case .reject(let target, let others): "reject \(target) \(others)"
        case .flap(let one, let other, let every): "flap \(one) \(other) \(every)"
        case .disturb(let disturbance): "disturb \(disturbance.words)"
        case .reset(let from, let to): "reset \(from) \(to)"
        case .resetClients(let node): "reset-clients \(node)"
        case .disk(let target, let fault): "disk \(target) \(fault.words)"
        case .diskFull(let target, let slack): "disk-full \(target) \(slack)"
        case .diskStall(let target): "disk-stall \(target)"
        case .rot(let node, let place, let seed): "rot \(node) \(place.rawValue) \(seed)"
        case .change(let seed): "change \(seed)"
        case .move(let seed): "move \(seed)"
        case .ambush: "ambush"
        case .split(let seed): "split \(seed)"
        case .policy(let seed): "policy \(seed)"
        case .keyspace(let seed): "keyspace \(seed)"
        case .clockJump(let node, let step): "clock-jump \(node) \(step)"
        case .clockDrift(let node, let pace): "clock-drift \(node) \(pace)"
        case .clockShift(let target, let step, let isAccepted):
            "clock-shift \(target) \(step) " + (isAccepted ? "accepted" : "refused")
        }
    }
}

extension Disturbance {
    /// Lost, repeated and overtaken frames per thousand, delay in ms, bytes per second, node (0 for
    /// all).
    fileprivate var words: String {
        [
            lostPerMille, repeatedPerMille, overtakenPerMille, delayMax.wholeMilliseconds,
            bytesPerSecond, Int(node?.rawValue ?? 0),
        ].map(String.init).joined(separator: " ")
    }

    fileprivate init(numbers: [Int]) {
        lostPerMille = numbers[0]
        repeatedPerMille = numbers[1]
        overtakenPerMille = numbers[2]
        delayMax = .milliseconds(numbers[3])
        bytesPerSecond = numbers[4]
        node = numbers[5] == 0 ? nil : NodeID(UInt32(numbers[5]))
    }
}

extension DiskFault {
    /// Kind, part of the path, calls to skip, calls to strike.
    fileprivate var words: String { "\(kind.word) \(pathPart) \(skip) \(count)" }
}

extension DiskFault.Kind {
    fileprivate var word: String {
        switch self {
        case .failSync: "fail-sync"
        case .failOpen: "fail-open"
        case .failWrite: "fail-write"
        case .shortWrite: "short-write"
        case .failRead: "fail-read"
        case .flipRead: "flip-read"
        case .misdirect(let distance): "misdirect:\(distance)"
        }
    }

    fileprivate static func named(_ word: String) -> Self? {
        let parts = word.split(separator: ":")
        if parts.count == 2, parts[0] == "misdirect" {
            return Int(parts[1]).map { .misdirect(byBytes: $0) }
        }
        let plain: [Self] = [.failSync, .failOpen, .failWrite, .shortWrite, .failRead, .flipRead]
        return plain.first { $0.word == word }
    }
}

/// Reads the words of a line in order.
private struct FaultWords {
    /// A word is missing, or does not fit its place.
    private struct Mismatch: Error {}

    var words: ArraySlice<String>

    var isAtEnd: Bool { words.isEmpty }

    mutating func fault() throws -> Fault {
        switch try word() {
        case "crash": try .crash(target())
        case "stop": try .stop(target())
        case "power-cut": try .powerCut(target(), survival())
        case "die-at": try .dieAt(target(), operations: number(), skip("killed") ? nil : survival())
        case "pause": try .pause(target())
        case "throttle": try .throttle(target(), runs: positive(), stops: positive())
        case "hand-over": try .handOver(target(), to: number(), lateMilliseconds: number())
        case "wipe": try .wipe(target())
        case "roll-back": try .rollBack(target())
        case "absence": try .absence(target(), mebibytes: number(), valueBytes: positive())
        case "stranger": try .stranger(number(), seed: seed())
        case "deaf-client": try .deafClient(requests: max(1, number()), valueBytes: number())
        case "cut": try .cut(ways(), isBreaking: word() == "breaking")
        case "isolate": try .isolate(target())
        case "reject": try .reject(target(), others: number())
        case "flap": try .flap(number(), number(), everyMilliseconds: number())
        case "disturb": try .disturb(Disturbance(numbers: (0..<6).map { _ in try number() }))
        case "reset": try .reset(from: number(), to: number())
        case "reset-clients": try .resetClients(number())
        case "disk": try .disk(target(), diskFault())
        case "disk-full": try .diskFull(target(), slackBytes: number())
        case "disk-stall": try .diskStall(target())
        case "rot": try .rot(number(), read { RotPlace(rawValue: $0) }, seed: seed())
        case "change": try .change(seed: seed())
        case "move": try .move(seed: seed())
        case "ambush": .ambush
        case "split": try .split(seed: seed())
        case "policy": try .policy(seed: seed())
        case "keyspace": try .keyspace(seed: seed())
        case "clock-jump": try .clockJump(number(), milliseconds: number())
        case "clock-drift": try .clockDrift(number(), perMillion: number())
        case "clock-shift":
            try .clockShift(target(), milliseconds: number(), isAccepted: word() == "accepted")
        default: throw Mismatch()
        }
    }

    mutating func number() throws -> Int { try read { Int($0) } }
    private mutating func word() throws -> String { try read { $0 } }
    private mutating func seed() throws -> UInt64 { try read { UInt64($0) } }
    private mutating func target() throws -> FaultTarget { try read { FaultTarget($0) } }

    private mutating func read<Value>(_ parse: (String) -> Value?) throws -> Value {
        guard let value = words.popFirst().flatMap(parse) else { throw Mismatch() }
        return value
    }

    /// Reads the next word only if it is `word`.
    private mutating func skip(_ word: String) -> Bool {
        words.first == word && words.popFirst() != nil
    }

    private mutating func positive() throws -> Int {
        guard case let value = try number(), value > 0 else { throw Mismatch() }
        return value
    }

    private mutating func survival() throws -> Survival {
        try read { word in [Survival.nothing, .everything, .random].first { "\($0)" == word } }
    }

    private mutating func diskFault() throws -> DiskFault {
        try DiskFault(read(DiskFault.Kind.named), on: word(), skip: number(), count: number())
    }

    private mutating func ways() throws -> [FaultWay] {
        let parts = try word().split(separator: ",")
        guard !parts.isEmpty else { throw Mismatch() }
        return try parts.map { part in
            let ends = part.split(separator: ">").map { Int($0) }
            guard ends.count == 2, let from = ends[0], let to = ends[1] else { throw Mismatch() }
            return FaultWay(from, to)
        }
    }
}
