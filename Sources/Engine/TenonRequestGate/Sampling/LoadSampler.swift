package import TenonCore
package import TenonWaiting
package import TenonWire

/// Draws samples of the arriving requests and of the conflicts, for `tenon top`.
///
/// A request that is not drawn costs one subtraction. Refused requests count too, because they are
/// load.
package final class LoadSampler {
    private var requests = SamplePace()
    private var conflicts = SamplePace()
    private var random = SeededGenerator(seed: 2)
    /// The samples of this round. Their digests are not salted yet.
    private var samples: [LoadSample] = []

    /// Counts a single request, which is decoded again only if it is drawn.
    package func count(_ request: Bytes, of client: ClientAccount) {
        guard requests.count(1), let (_, weight) = requests.take(),
            let decoded = try? Request(from: request)
        else { return }
        add(decoded, bytes: request.count, of: client, weight: weight)
    }

    /// Counts each request of a batch.
    package func count(_ batch: RequestBatch, of client: ClientAccount) {
        guard requests.count(batch.members.count) else { return }
        while let (later, weight) = requests.take() {
            let member = batch.members[batch.members.count - 1 - later]
            add(batch.request(of: member), bytes: member.countedBytes, of: client, weight: weight)
        }
    }

    func count(_ found: [Replies.Conflict]) {
        guard conflicts.count(found.count) else { return }
        while let (later, weight) = conflicts.take() {
            let conflict = found[found.count - 1 - later]
            var sample = LoadSample(
                .conflict, weight: weight, keyspace: conflict.keyspace, tablet: conflict.tablet)
            sample.keys = [Self.kept(conflict.key)]
            samples.append(sample)
        }
    }

    /// Ends a round of upkeep, and returns its samples.
    package func endRound(salt: @autoclosure () -> Secret) -> [LoadSample] {
        requests.endRound()
        conflicts.endRound()
        guard !samples.isEmpty else { return [] }
        var taken = exchange(&samples, with: [])
        let salt = salt()
        for place in taken.indices {
            for index in taken[place].keys.indices {
                let digest = taken[place].keys[index].digest
                taken[place].keys[index].digest = SipHash.hash(digest, key: salt)
            }
        }
        return taken
    }

    private func add(_ request: Request, bytes: Int, of client: ClientAccount, weight: UInt64) {
        let header = request.header
        guard request.body.isForData, !header.keyspace.isSystem else { return }
        let operation = try? request.body.decodedOperation()
        var sample = LoadSample(
            operation == nil ? .read : .write, weight: weight, keyspace: header.keyspace,
            tablet: header.tablet)
        sample.source = client.caller.source
        sample.requestBytes = UInt64(bytes)
        sample.keys = choose(from: operation?.auditKeys ?? request.body.auditKeys).map(Self.kept)
        samples.append(sample)
    }

    /// Returns different keys that follow each other from a random place.
    private func choose(from keys: [Bytes]) -> [Bytes] {
        guard keys.count > 1 else { return keys }
        let start = Int(random.below(UInt64(keys.count)))
        var chosen: [Bytes] = []
        for step in keys.indices where chosen.count < LoadSample.keysMax {
            let key = keys[(start + step) % keys.count]
            if !chosen.contains(key) { chosen.append(key) }
        }
        return chosen
    }

    /// Copies the beginning, which would otherwise keep the whole frame in memory.
    private static func kept(_ key: Bytes) -> LoadSample.Key {
        var digest = Digest()
        digest.combine(key)
        let beginning = key[0..<min(key.count, LoadSample.Key.bytesMax)].compacted()
        return LoadSample.Key(beginning: beginning, digest: digest.value)
    }
}
