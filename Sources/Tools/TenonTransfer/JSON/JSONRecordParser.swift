internal import TenonCore
internal import TenonText

/// Reads JSON Lines and JSON arrays. Each object is a record, or on request each member.
struct JSONRecordParser: RecordParser {
    private static let ownNames = ["key", "value", "key64", "value64", "expiresAt"]

    private let options: ReadOptions
    private var splitter: any PassageSplitter
    private let keys: KeyReview

    /// Returns nil if the file is not JSON.
    init?(sample: [UInt8], _ options: ReadOptions) throws(InputError) {
        var probe = LineSplitter(skipping: options.skippedLines, endsAtCarriageReturn: true)
        let unusedSplitter = probe
        let first = try probe.split(sample, isLast: true).first { !$0.text.isBlank }?.text.trimmed
        let opening = (first ?? []).filter { !$0.isBlank }.prefix(2).lossyText
        let isArray = ["[", "[{", "[]"].contains(opening)
        let looksLikeJSON = isArray || ["{", "{\""].contains(opening)
        let isForTables = options.describesTable || options.dialect != nil
        let format = options.describesJSON ? .json : options.likelyFormat
        guard format == .json || format == .ndjson || format == nil && looksLikeJSON && !isForTables
        else { return nil }
        guard !isForTables else {
            throw InputError(
                "JSON takes no option for tables, such as --header or --trim: omit the option, "
                    + "or name another --format")
        }
        self.options = options
        keys = KeyReview(options)
        guard !options.readsMembers else {
            splitter = MemberSplitter(skipping: options.skippedLines)
            return
        }
        // Only whole lines let the import continue after an object that is cut off.
        let spansLines =
            isArray || opening == "{" || format == .json && first?.last != UInt8(ascii: "}")
        splitter =
            spansLines || options.records != nil
            ? JSONSplitter(skipping: options.skippedLines, member: options.records) : unusedSplitter
    }

    mutating func read(_ text: [UInt8], isLast: Bool, into findings: inout Findings)
        throws(InputError)
    {
        for passage in try splitter.split(text, isLast: isLast) where !passage.text.isBlank {
            findings.add(line: passage.line) { findings in
                let members = try members(in: passage.text)
                let record =
                    try options.readsMembers
                    ? record(ofOnly: members) : record(of: .object(members))
                if options.key != nil || options.readsMembers {
                    keys.review(record.key, line: passage.line, &findings)
                } else if options.value == nil, members.count > 2,
                    let other = members.first(where: { !Self.ownNames.contains($0.name) })
                {
                    findings.doubtUnused(other.name, line: passage.line)
                }
                return record
            }
        }
    }

    private func members(in text: ArraySlice<UInt8>) throws(InputError) -> [JSON.Member] {
        let json: JSON
        do {
            json = try JSONParser.parse(text, valuesMax: Limits.valueBytesMax)
        } catch {
            guard text.isUTF8 else { throw .notText }
            throw InputError("\(text.prefix(160).lossyText.cited) is not valid JSON: \(error)")
        }
        guard case .object(let members) = json else { throw InputError("not a JSON object") }
        return members
    }

    private func record(ofOnly members: [JSON.Member]) throws(InputError) -> TransferRecord {
        guard let member = members.first else { throw InputError("not a member of an object") }
        let value = try bytes(member.name, in: .object(members), remedy: "--skip-bad omits it")
        return TransferRecord(key: Bytes(member.name), value: value)
    }

    private func keyPart(_ keyName: String, in object: JSON) throws(InputError) -> Bytes {
        switch object.member(at: keyName) {
        case .object(let members)? where !members.isEmpty:
            throw InputError(
                namingOption: "the key \(keyName.cited) is an object: name a member, as in --key "
                    + "\(keyName).\(members[0].name)".cited)
        case .array?, .object?, .bool?:
            throw InputError("the key \(keyName.cited) is neither a string nor a number")
        case .string("")? where !options.usesOwnColumns:
            throw InputError("the key \(keyName.cited) is empty")
        default: break
        }
        let other = options.key == nil ? ", or use --members if each member is a record" : ""
        return try bytes(keyName, in: object, remedy: "choose a member with --key\(other)")
    }

    private func record(of object: JSON) throws(InputError) -> TransferRecord {
        var key = try keyPart(options.key ?? "key", in: object)
        for name in options.furtherKeys {
            key = Bytes(key.array + [.keySeparator] + (try keyPart(name, in: object)).array)
        }
        if options.key != nil, options.value == nil {
            return TransferRecord(key: key, value: Bytes(object.bytes))
        }
        let value = try bytes(
            options.value ?? "value", in: object,
            remedy: "choose a member with --value, or store whole objects with --key alone")
        var record = TransferRecord(key: key, value: value)
        guard options.usesOwnColumns, options.keepsLifetimes else { return record }
        switch object["expiresAt"] {
        case nil, .null?: break
        case .string(let time)?: try record.setExpiry(time)
        case let other?: try record.setExpiry(other.text)
        }
        return record
    }

    private func bytes(_ name: String, in object: JSON, remedy: String) throws(InputError) -> Bytes
    {
        switch (object.member(at: name), object[name + "64"]) {
        case (nil, nil):
            let inner = object.nameOfObjectArray.map { ", or use --records \($0.cited)" } ?? ""
            throw InputError(namingOption: "\(name.cited) is missing: \(remedy)\(inner)")
        case (.null?, nil): throw InputError(namingOption: "\(name.cited) is null: \(remedy)")
        case (.string(let text)?, nil): return Bytes(text)
        case (let other?, nil): return Bytes(other.bytes)
        case (nil, let encoded?):
            guard case .string(let text) = encoded, let bytes = Base64.decode(text) else {
                throw InputError("\"\(name)64\" is not base64")
            }
            return bytes
        case (_?, _?): throw InputError("the object has both \"\(name)\" and \"\(name)64\"")
        }
    }
}

extension JSON {
    /// Returns the member with this name, or else the value at a path such as `_id.$oid`.
    fileprivate func member(at path: String) -> JSON? {
        if let member = self[path] { return member }
        var found = Optional.some(self)
        for name in path.split(separator: ".", omittingEmptySubsequences: false) {
            found = found?[String(name)]
        }
        return found
    }

    /// The name of the outermost member that is an array of objects.
    fileprivate var nameOfObjectArray: String? {
        var queue: ArraySlice<JSON.Member> = [JSON.Member("", self)]
        while let member = queue.popFirst() {
            if case .array(let items) = member.value, case .object? = items.first {
                return member.name
            }
            if case .object(let members) = member.value { queue += members }
        }
        return nil
    }
}
