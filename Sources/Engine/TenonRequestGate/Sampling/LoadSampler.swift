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
    /// The samples of this round. Their keys are copies, which keep no frame in memory.
    private var samples: [(sample: LoadSample, keys: [Bytes])] = []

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
            let sample = LoadSample(
                .conflict, weight: weight, keyspace: conflict.keyspace, tablet: conflict.tablet)
            samples.append((sample, [conflict.key.compacted()]))
        }
    }

    /// Ends a round of upkeep, and returns its samples.
    package func endRound(salt: @autoclosure () -> Secret) -> [LoadSample] {
        requests.endRound()
        conflicts.endRound()
        guard !samples.isEmpty else { return [] }
        let salt = salt()
        return exchange(&samples, with: []).map { sample, keys in
            var sample = sample
            sample.keys = keys.map { key in
                LoadSample.Key(
                    beginning: key[0..<min(key.count, LoadSample.Key.bytesMax)].compacted(),
                    digest: SipHash.digest(of: key, in: sample.keyspace, salt: salt))
            }
            return sample
        }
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
        // The digest of a denied key would confirm a guess (Rule P2).
        let (rights, keyspace) = (client.caller.rights, header.keyspace)
        let keys = choose(from: operation?.auditKeys ?? request.body.auditKeys).filter {
            rights.allows(.read, $0, in: keyspace) || rights.allows(.write, $0, in: keyspace)
        }
        // An empty key is only the open start of a range.
        samples.append((sample, keys.filter { !$0.isEmpty }.map { $0.compacted() }))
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
}
