public import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Calls with many keys.
extension Keyspace {
    /// Reads the values of many keys.
    ///
    /// All values are from one instant, which includes all writes that were acknowledged before the
    /// call. They must fit into memory.
    ///
    /// - Returns: One element for each key, in the order of `keys`; nil if a key has no value.
    /// - Throws: The same errors as ``get(_:at:staleness:timeout:)``.
    public func getMany(
        _ keys: [some BytesConvertible], at version: Version? = nil, staleness: Staleness = .none,
        timeout: Duration? = nil
    ) async throws -> [StoredValue?] {
        let keys = keys.map(\.tenonBytes)
        return try await readMany(keys, at: version, staleness: staleness, timeout: timeout)
            .map(\.value)
    }

    /// Reads many keys like ``getMany(_:at:staleness:timeout:)``, and also returns the version and
    /// the age of each value.
    public func readMany(
        _ keys: [some BytesConvertible], at version: Version? = nil, staleness: Staleness = .none,
        timeout: Duration? = nil
    ) async throws -> [Response<StoredValue?>] {
        let keys = keys.map(\.tenonBytes)
        return try await readMany(keys, at: version, staleness: staleness, timeout: timeout)
    }

    /// Reads encoded keys at one instant (Rule S16). Callers within this package get a typed error.
    package func readMany(
        _ keys: [Bytes], at version: Version? = nil, staleness: Staleness = .none,
        timeout: Duration? = nil
    ) async throws(TenonError) -> [Response<StoredValue?>] {
        try await read(keys, timeout: timeout) { groups, deadline async throws(TenonError) in
            let start = now
            let found = try await read(keys, in: groups.map { ($0, version) }, staleness, deadline)
            guard version == nil, groups.count > 1 else { return found }
            let finder = try await InstantFinder(in: self, staleness: staleness, deadline)
            let pieces = groups.flatMap { Keyspace.requests(of: keys, in: $0) }
            let parts = pieces.map { CutSearch.Part($0.tablet, keys: $0.places.map { keys[$0] }) }
            let seen = pieces.map { found[$0.places[0]].version }
            if try await finder.confirm(parts, readAt: seen) { return found }
            let (versions, age) = try await finder.versions(
                of: parts, insteadOf: seen, readFrom: start)
            if versions == seen { return found }
            context?.claim?.releaseAll()
            return try await read(keys, in: Array(zip(pieces, versions)), staleness, deadline)
                .map { Response($0.value, at: $0.at, age: .oldest([$0.age, age])) }
        }
    }

    /// Reads encoded keys. Without a version, each tablet chooses its own.
    package func readEach(_ keys: [Bytes], at version: Version? = nil, timeout: Duration? = nil)
        async throws(TenonError) -> [Response<StoredValue?>]
    {
        try await read(keys, timeout: timeout) { groups, deadline async throws(TenonError) in
            try await read(keys, in: groups.map { ($0, version) }, .none, deadline)
        }
    }

    /// Keys of one tablet, as indices in the keys of a call.
    typealias KeyGroup = (tablet: TabletDescriptor, places: [Int])

    /// The number of tablets that a call reads at the same time.
    private static let tabletsAtOnce = 64

    /// Runs `body` with the keys of each tablet, and again after a tablet has changed.
    private func read(
        _ keys: [Bytes], timeout: Duration?,
        _ body: ([KeyGroup], Instant) async throws(TenonError) -> [Response<StoredValue?>]
    ) async throws(TenonError) -> [Response<StoredValue?>] {
        for key in keys { try Keyspace.check(key) }
        guard !keys.isEmpty else { return [] }
        let deadline = endOfCall(after: timeout)
        return try await following { () async throws(TenonError) in
            try await body(try await byTablet(keys, Array(keys.indices), deadline), deadline)
        }
    }

    /// Reads each group at its version, and returns the values in the order of `keys`.
    private func read(
        _ keys: [Bytes], in groups: [(KeyGroup, Version?)], _ staleness: Staleness,
        _ deadline: Instant
    ) async throws(TenonError) -> [Response<StoredValue?>] {
        var found = [Response<StoredValue?>?](repeating: nil, count: keys.count)
        var bytesLeft = readBytesMax
        // With a bound for the bytes, one tablet answers at a time, so that the bound holds.
        let width = bytesLeft == .max ? Keyspace.tabletsAtOnce : 1
        for first in stride(from: 0, to: groups.count, by: width) {
            let batch = Array(groups[first...].prefix(width))
            let parts = try await batch.mapCalls(width: width) {
                [bytesLeft] group async throws(TenonError) in
                try await readPart(
                    group.0.places.map { keys[$0] }, of: group.0.tablet, at: group.1, staleness,
                    deadline, bytesMax: bytesLeft)
            }
            for (place, value) in zip(batch, parts).flatMap({ zip($0.0.places, $1) }) {
                found[place] = value
                if bytesLeft < .max { bytesLeft -= value.value?.bytes.count ?? 0 }
            }
        }
        return found.compactMap { $0 }
    }

    /// Divides a group into pieces that each fit into one request.
    private static func requests(of keys: [Bytes], in group: KeyGroup) -> [KeyGroup] {
        let own = group.places.map { keys[$0] }
        var pieces: [KeyGroup] = []
        var first = 0
        while first < own.count {
            let end = first + firstRequest(of: own[first...]).count
            pieces.append((group.tablet, Array(group.places[first..<end])))
            first = end
        }
        return pieces
    }

    /// Reads keys of one tablet at one version. If the values do not fit into one answer, further
    /// requests read the rest at the version of the first answer.
    private func readPart(
        _ keys: [Bytes], of tablet: TabletDescriptor, at version: Version?,
        _ staleness: Staleness, _ deadline: Instant, bytesMax: Int
    ) async throws(TenonError) -> [Response<StoredValue?>] {
        var bytesLeft = bytesMax
        var found: [Response<StoredValue?>] = []
        while found.count < keys.count {
            let wanted = Keyspace.firstRequest(of: keys[found.count...])
            let question = RequestBody.getMany(
                keys: wanted, at: version ?? found.first?.at.version, staleness: staleness)
            let answer = try await perform(
                .ask(question), .clipped(to: tablet, of: name), deadline: deadline)
            guard case .values(let values, let point) = answer,
                (1...wanted.count).contains(values.count)
            else { throw answer.unexpectedAnswer }
            bytesLeft -= values.reduce(0) { $0 + ($1?.bytes.count ?? 0) }
            guard bytesLeft >= 0 else {
                throw TenonError(
                    .tooLarge, .notApplied, "the values are too large for one answer: read fewer")
            }
            let at = found.first?.at ?? Point(point)
            let age = found.first?.age ?? point.age
            found += values.map { Response($0?.compacted(), at: at, age: age) }
        }
        return found
    }

    /// Returns the first of `keys`, as many as fit into one request.
    private static func firstRequest(of keys: ArraySlice<Bytes>) -> [Bytes] {
        var bytes = 0
        return Array(
            keys.prefix(Limits.getManyKeysMax).prefix { key in
                bytes += key.count
                return bytes <= Limits.transactionBytesMax
            })
    }

    /// Runs `body`, which looks up the current tablets. If a tablet was split before the request
    /// changed anything, `body` runs again.
    func following<Result>(
        _ body: () async throws(TenonError) -> Result
    ) async throws(TenonError) -> Result {
        while true {
            do throws(TenonError) {
                return try await body()
            } catch {
                try error.throwUnlessMoved()
            }
        }
    }

    /// Returns the tablets of this keyspace, in the order of keys.
    ///
    /// If the known directory has none, the keyspace may be new. The client then requests new
    /// directories, as for a call with one key.
    func tablets(_ deadline: Instant) async throws(TenonError) -> [TabletDescriptor] {
        Array(try await listedTablets(deadline))
    }

    /// Returns the same tablets as a part of the client's directory, without a copy.
    func listedTablets(_ deadline: Instant) async throws(TenonError) -> ArraySlice<TabletDescriptor>
    {
        var found = tablets(in: try await client.directory(deadline: deadline))
        var checks = 0
        while found?.isEmpty ?? (checks < Dispatch.directoriesToCheck) {
            // A keyspace is listed before its first tablet exists. The deadline ends this wait.
            if checks >= Dispatch.directoriesToCheck {
                try await client.surroundings.pause(.milliseconds(20))
            }
            checks += 1
            _ = try await client.describe(deadline: deadline)
            // The answer can be older than the client's own copy, so the copy is read again.
            found = tablets(in: try await client.directory(deadline: deadline))
        }
        if let found { return found }
        if let request = HiddenKeyspace.request(for: name, missingIn: client.loop.directory) {
            _ = try? await client.perform(.ask(request), .anywhere, deadline: deadline)
        }
        throw TenonError(.noKeyspace(name, in: client.loop.directory))
    }

    /// Returns the tablets of this keyspace in `directory`; nil if the keyspace does not exist.
    private func tablets(in directory: Directory) -> ArraySlice<TabletDescriptor>? {
        guard let keyspace = directory.keyspace(named: name) else { return nil }
        return directory.tablets(of: keyspace.id)
    }

    /// Groups keys by tablet. `wanted` and `places` are indices in `keys`.
    func byTablet(
        _ keys: [Bytes], _ wanted: [Int], _ deadline: Instant
    ) async throws(TenonError) -> [KeyGroup] {
        let tablets = try await tablets(deadline)
        guard let keyspace = tablets.first?.keyspace else { throw noTablet }
        var placesOfTablet = [[Int]](repeating: [], count: tablets.count)
        for place in wanted {
            guard let tablet = tablets.index(in: keyspace, holding: keys[place]) else {
                throw noTablet
            }
            placesOfTablet[tablet].append(place)
        }
        return zip(tablets, placesOfTablet).filter { !$1.isEmpty }.map { ($0, $1) }
    }

    var noTablet: TenonError {
        TenonError(.unavailable, .notApplied, "no tablet of \"\(name)\" holds the key")
    }

    static func check(_ keys: [Bytes]) throws(TenonError) {
        for key in keys { try check(key) }
        guard !keys.isEmpty else {
            throw TenonError(.invalid, .notApplied, "no key was given")
        }
    }
}

extension TenonError {
    /// This error after an earlier part of the call was applied, so that the outcome is unknown.
    var afterAPart: TenonError {
        TenonError(settled.kind, .unknown, "the call was partly applied, then failed: \(message)")
            .because(reason)
    }

    /// This error as callers see it: the internal ``Kind/moved`` becomes ``Kind/unavailable``.
    var settled: TenonError {
        kind == .moved ? TenonError(.unavailable, outcome, message) : self
    }

    /// Returns only if the call did not run because its tablet has changed, and can be repeated.
    func throwUnlessMoved() throws(TenonError) {
        guard kind == .moved, outcome == .notApplied else { throw settled }
    }
}

extension TabletDescriptor {
    /// Whether the tablet contains the key.
    func holds(_ key: Bytes) -> Bool {
        guard key >= lower else { return false }
        guard let upper else { return true }
        return key < upper
    }

    /// Whether the tablet contains a part of the range from `from` up to `to`, which is not
    /// included.
    func overlaps(from: Bytes, to: Bytes?) -> Bool {
        if let to, to <= lower { return false }
        if let upper, upper <= from { return false }
        return true
    }

    /// Returns the part of a range that the tablet contains.
    func part(from: Bytes, to: Bytes?) -> (from: Bytes, to: Bytes?) {
        let end: Bytes? =
            switch (to, upper) {
            case (let to?, let upper?): min(to, upper)
            case (let to, let upper): to ?? upper
            }
        return (max(from, lower), end)
    }
}
