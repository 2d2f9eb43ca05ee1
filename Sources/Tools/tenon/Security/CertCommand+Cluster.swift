import ArgumentParser
import TenonAuthority
import TenonClient
import TenonCore
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// The commands for the certificates of a running cluster.
extension CertCommand {
    struct Show: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "show",
            abstract: "Show this client's certificate, and those of the nodes.",
            discussion: "Without endpoints, the command shows only the folder of --certs.",
            example: "tenon cert show --certs /var/lib/tenon/certs")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output

        func run() async throws {
            var rows: [CertificateRow] = []
            try await reportingErrors(isOrder: false) {
                rows = [CertificateRow(try connection.certificateFolder().load())]
            }
            do {
                if connection.hasEndpoints, !rows[0].holder.isNode { try await addNodes(to: &rows) }
            } catch {
                // The own certificate matters most when the cluster refuses it.
                try output.show(rows)
                throw error
            }
            try output.show(rows)
        }

        private func addNodes(to rows: inout [CertificateRow]) async throws {
            try await connection.withClient { client in
                for node in try await client.describe().nodes {
                    do throws(TenonError) {
                        let report = try await client.certificateReport(of: node.id)
                        rows.append(CertificateRow(holder: .node(node.id), report: report))
                    } catch {
                        Console.note("\(node.name): \(error.message)")
                    }
                }
            }
        }
    }

    struct Renew: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "renew",
            abstract: "Give running nodes new keys and certificates.",
            discussion: """
                Each node creates its own key. Its earlier certificates are revoked.

                Without --host, the certificate keeps its hosts for HTTPS. It also gets each \
                address of the node at which this command reaches the node.

                EXAMPLES
                  tenon cert renew n4
                  tenon cert renew --all
                """)

        @OptionGroup var options: OfficeOptions
        @Argument(help: ArgumentHelp("The names of nodes.", valueName: "node")) var names:
            [String] = []
        @Flag(help: "Renew all nodes.") var all = false
        @Option(
            name: .customLong("host"),
            help: "A host name or address for browsers. The option may be repeated.")
        var hosts: [String] = []

        func validate() throws {
            try require(all == names.isEmpty, "Name nodes, or give --all.")
        }

        func run() async throws {
            try await options.withOffice { office, client in
                let directory = try await client.describeAtLeader()
                let nodes = all ? directory.nodes : try names.map(directory.member)
                let list = nodes.map(\.name).joined(separator: ", ")
                if options.change.dryRun {
                    try await office.checkRenewal(of: nodes)
                    try options.change.stop(before: "give new keys and certificates to \(list)")
                }
                for node in nodes {
                    try await office.renew(node, hosts: hosts.isEmpty ? nil : hosts)
                }
                guard options.change.output.isJSON else { return }
                try options.change.conclude("renewed: \(list)")
            }
        }
    }

    struct Revoke: AccessChangeCommand {
        static let configuration = CommandConfiguration(
            commandName: "revoke",
            abstract: "Revoke all certificates that a client or a node has so far.",
            discussion: """
                A client's service tokens end, too. The nodes close its connections. The name keeps \
                its roles, so a later certificate works again. A revoked node counts as lost until \
                it has a new certificate.

                EXAMPLES
                  tenon cert revoke payments
                  tenon cert revoke node/4
                """)

        @OptionGroup var change: AccessChangeOptions
        @OptionGroup var authority: AuthorityOptions
        @Argument(help: "The name of a client or a node, or client/NAME, or node/NUMBER.") var name:
            String

        func run(with client: TenonClient) async throws {
            let report = try await client.accessReport()
            let issued = authority.existing.exists ? try authority.existing.issued() : []
            let holder = try holder(in: await client.describe(), report.rules, issued)
            // The clock of the issuing machine may have been ahead.
            let newest = issued.first { $0.holder == holder }?.issuedAt ?? .now
            let revocation = Revocation(holder, issuedThrough: max(.now, report.time, newest))
            var subject = "certificates"
            // The tokens go first, because the caller may revoke its own certificate.
            if case .client(let name) = holder, !change.mode.dryRun,
                report.rules.tokens.contains(where: { $0.principal == name })
            {
                _ = try await client.direct(.access(.revokeTokens(principal: name)))
                subject += " and tokens"
            }
            try await change.carryOut(
                .revokeCertificates(revocation), client,
                to: "revoke all certificates and tokens of \(holder)",
                saying: "all \(subject) of \(holder) are revoked")
        }

        /// Returns the holder that the argument names. A misspelled name must not look like a
        /// success.
        private func holder(in directory: Directory, _ rules: AccessRules, _ issued: [Certificate])
            throws(InputError) -> Holder
        {
            if let holder = Holder(name) { return holder }
            let node =
                directory.node(named: name)?.id ?? rules.invitations.first { $0.name == name }?.node
            let isClient =
                rules.grants.contains { $0.principal == name }
                || rules.tokens.contains { $0.principal == name }
                || issued.contains { $0.holder == .client(name) }
            switch (node, isClient) {
            case (let node?, false): return .node(node)
            case (nil, true): return .client(name)
            case (let node?, true):
                throw InputError("\(name) has two meanings: write client/\(name) or node/\(node)")
            case (nil, false):
                throw InputError(
                    "no node and no principal is called \(name): to insist, write client/\(name)")
            }
        }
    }
}

extension NodeCommand {
    struct Invite: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "invite",
            abstract: "Print the token with which a new node joins.",
            discussion: """
                The token is valid for 24 hours and one data directory. It contains a private key, \
                so run `tenon cert renew NODE` when the node has joined.

                With --replace, the new node takes the name of a member whose disk is lost, and may \
                take its address. The old member leaves as soon as the new node joins. This also \
                needs the role operator, or an operator's --consent from the last 24 hours. After \
                --consent, an invited node with another name may also take the member's address.

                EXAMPLES
                  tenon node invite n4 > n4.token
                  tenon node invite n3 --consent
                  tenon node invite n3 --replace > n3.token
                  tenon node invite tenon-3 --out tenon-ca/tenon-3
                """)

        @OptionGroup var options: OfficeOptions
        @Argument(help: "The name of the new node.") var node: String
        @Flag(help: "Print only the name for a certificate from your own PKI.") var nameOnly = false
        @Option(
            name: .customLong("host"),
            help: "A host name or address for browsers. The option may be repeated.")
        var hosts: [String] = []
        @Flag(help: "Replace the stopped member of this name.") var replace = false
        @Flag(help: "As an operator, let the role security run --replace. Prints no token.")
        var consent = false
        @Option(help: "Write a folder for `tenon serve --node-certs` instead of a token.")
        var out: String?

        func validate() throws {
            try require(out == nil || !nameOnly, "Give --out or --name-only.")
            try require(
                !consent || (out == nil && !nameOnly && !replace && hosts.isEmpty),
                "--consent invites no node: give it only the member's name.")
        }

        private func giveConsent(_ client: TenonClient) async throws {
            let directory = try await client.describe()
            let version = try await options.change.commit(
                .access(.consentToSuccessor(node: node)), client,
                to: "let a successor replace \(node) within 24 hours")
            await client.awaitDirectory(version, on: directory.nodes.filter { $0.name != node })
            try options.change.conclude(
                "for 24 hours, the role security may run `tenon node invite \(node) --replace`")
        }

        private func stopIfDry(_ client: TenonClient) async throws {
            try await options.change.stopIfDry(
                .access(replace ? .inviteSuccessor(node: node) : .invite(node: node)), client,
                before: "invite \(replace ? "a successor of " : "")\(node) for 24 hours")
        }

        private func reserveNumber(_ client: TenonClient) async throws {
            try await stopIfDry(client)
            let number = try await CertificateOffice(options.authority.existing, client)
                .reserveNumber(for: node, isReplacing: replace)
            let name = "\(Holder.node(number))"
            try options.change.conclude(name, adding: ["name": name])
        }

        func run() async throws {
            if consent { return try await options.connection.withClient(giveConsent) }
            if nameOnly { return try await options.connection.withClient(reserveNumber) }
            if replace, !options.authority.existing.exists {
                Console.note(
                    "an operator without the CA runs `tenon node invite \(node) --consent`, and "
                        + "leaves --replace to the role security")
            }
            try await options.withOffice { office, client in
                try await stopIfDry(client)
                if out == nil { try PrivateFile.protectStandardOutput() }
                let token = try await office.invite(node, hosts: hosts, isReplacing: replace)
                guard let out else {
                    let line = try token.line().revealed.text ?? ""
                    return try options.change.conclude(line, adding: ["token": line])
                }
                let folder = CertificateFolder(out, of: .node)
                try folder.joinFile.write(Bytes(token.endpoints.joined(separator: ",")))
                try folder.save(token.credentials)
                try options.change.conclude("\(node) joins with --node-certs \(Console.field(out))")
            }
        }
    }
}

/// A certificate as a row of `tenon cert show`.
private struct CertificateRow: ListRow, EncodableAsFields {
    static let header = ["name", "serial", "expires", "issued by", "trusts"]

    let holder: Holder
    let report: CertificateReport

    var cells: [String] {
        [
            "\(holder)", report.serial, report.expiresAt.secondsText, report.authority,
            report.trusted.joined(separator: ", "),
        ]
    }

    var fields: JSONFields {
        [
            "name": "\(holder)", "serial": report.serial, "expires": report.expiresAt.secondsText,
            "issuer": report.authority, "hosts": report.hosts, "trusts": report.trusted,
        ]
    }
}

extension CertificateRow {
    fileprivate init(_ own: Credentials) { self.init(holder: own.holder, report: own.report) }
}
