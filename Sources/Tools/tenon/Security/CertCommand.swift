import ArgumentParser
import TenonAuthority
import TenonCore
import TenonNode
import TenonNodeSettings
import TenonSecurity
import TenonServer
import TenonTerminal
import TenonText
import TenonWire

/// `tenon cert`: creates, shows, renews and revokes certificates.
struct CertCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cert",
        abstract: "Create, show, renew and revoke certificates.",
        discussion: """
            `tenon cluster start` creates its own certificates. For other clusters, keep the \
            folder of the certificate authority (CA) on your own machine, never on a node.

            EXAMPLES
              tenon cert ca
              tenon cert node --cluster n1=10.0.0.1:7501,n2=10.0.0.2:7501,n3=10.0.0.3:7501
              tenon cert client payments
              tenon cert renew --all
            """,
        subcommands: [
            CA.self, IssueNode.self, IssueClient.self, Show.self, Renew.self, Revoke.self,
        ])
}

/// The commands that need no running cluster.
extension CertCommand {
    struct IssueNode: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "node",
            abstract: "Create the certificates of nodes.",
            discussion: """
                With --cluster, each founder gets a folder. Copy it to DATA/certs on its host.

                If the certificate of a member is lost, revoked or expired, give its --number. A \
                running node finds new files within 10 s.

                EXAMPLES
                  tenon cert node --cluster n1=10.0.0.1:7501,n2=10.0.0.2:7501,n3=10.0.0.3:7501
                  tenon cert node --number 4
                  tenon cert node --data /var/lib/tenon
                """)

        @OptionGroup var authority: AuthorityOptions
        @Option(help: "The list of `tenon serve --cluster`: NAME=HOST:PORT,…") var cluster: String?
        @Option(help: "The number of a member, from `tenon node list`.") var number: UInt32?
        @Option(help: "A data directory whose certificate is replaced in place.") var data: String?
        @Option(
            name: .customLong("host"),
            help: "A host name or address for browsers. The option may be repeated.")
        var hosts: [String] = []
        @Option(name: .customLong("for"), help: .time("The lifetime (default: that of the CA)."))
        var lifetime: TimeOption?

        func validate() throws {
            guard [cluster != nil, number != nil, data != nil].count(where: { $0 }) == 1,
                number != 0
            else {
                throw ValidationError("Give one of --cluster, --number (from 1) and --data.")
            }
        }

        func run() async throws {
            try await reportingErrors(isOrder: true) {
                for (holder, path, listed) in try targets() {
                    print(
                        try authority.existing.issueFolder(
                            for: holder, in: path, hosts: (listed + hosts).orPresent(in: path),
                            lifetime: lifetime?.span
                        ).line(in: path))
                }
            }
        }

        /// Returns the certificates to issue. A founder also gets its listed hosts, for HTTPS.
        private func targets() throws -> [(holder: Holder, path: String, hosts: [String])] {
            if let data {
                let path = data + "/certs"
                return [(try CertificateFolder(path, of: .node).load().holder, path, [])]
            }
            if let number {
                let path = try authority.existing.folder(named: "node-\(number)")
                return [(.node(NodeID(number)), path, [])]
            }
            do {
                let list = try ServeSettings.memberList(cluster ?? "")
                return try ClusterMember.ranked(list.map { ($0.name, "\($0.address)") }).map {
                    member in
                    (
                        .node(member.id), try authority.existing.folder(named: member.name),
                        list.filter { $0.name == member.name }.flatMap { [$0.address] + $0.others }
                            .map(\.host)
                    )
                }
            } catch let error as InputError {
                throw ValidationError("cluster: \(error)")
            }
        }
    }

    struct IssueClient: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "client",
            abstract: "Create a certificate for a person or a program.",
            discussion: """
                The certificate only proves the name. Give the name rights with `tenon access \
                grant`. To renew a certificate, repeat the command; without --host, it keeps its \
                hosts. Running clients find new files within 10 s.

                EXAMPLES
                  tenon cert client payments --for 90d
                  tenon cert client gateway --host 10.0.0.1 --host 10.0.0.2
                """)

        @OptionGroup var authority: AuthorityOptions
        @Argument(help: "The name of the principal: letters, digits, - and _.") var name:
            NameArgument
        @Option(name: .customLong("for"), help: .time("The lifetime (default: 365d)."))
        var lifetime: TimeOption?
        @Option(help: .dir("The folder for the files (default: NAME in the CA's folder)."))
        var out: String?
        @Option(
            name: .customLong("host"),
            help: "For tenon-gateway: a name or address at which it serves. May be repeated.")
        var hosts: [String] = []

        func run() async throws {
            try await reportingErrors(isOrder: true) {
                let path = try out ?? authority.existing.folder(named: "\(name)")
                print(
                    try authority.existing.issueFolder(
                        for: .client("\(name)"), in: path, hosts: hosts.orPresent(in: path),
                        lifetime: lifetime?.span
                    ).line(in: path))
            }
        }
    }
}

extension [String] {
    /// Returns these hosts, or else those of the certificate that a renewal replaces.
    fileprivate func orPresent(in folder: String) -> [String] {
        isEmpty ? (try? CertificateFolder(folder).load().certificate.hosts) ?? [] : self
    }
}

extension Certificate {
    /// Returns the line that announces a new certificate.
    fileprivate func line(in path: String) -> String {
        "\(Console.field(path)): \(holder?.description ?? subject) until \(expiresAt.secondsText)"
    }
}
