import TenonEtcd

extension EtcdError {
    /// Tenon's way for each job, after the ways in which the paths of gRPC and JSON name the job.
    /// The first match counts.
    private static let remedies: [(parts: [String], text: String)] = [
        (["password", "changepw"], "a password is a token of `tenon access token create`"),
        (
            ["auth/user"],
            "users are principals: use `tenon access grant`, and `tenon access token create` "
                + "for a password"
        ),
        (["auth/role"], "use `tenon access role`"),
        (["auth/"], "access rules always apply, except with --plaintext: see `tenon access`"),
        (
            ["cluster/member"],
            "start or stop `tenon-gateway serve` for a gateway, and use `tenon node` for the "
                + "nodes with the data"
        ),
        (["maintenance/hash"], "`tenon verify` compares the replicas"),
        (
            ["moveleader", "transfer-leadership"],
            "SIGTERM lets the active gateway hand over, and `tenon tablet transfer` moves the "
                + "leader of the data"
        ),
        (["downgrade"], "see `tenon upgrade`, and `tenon-gateway serve --etcd-version`"),
        (["alarm"], "it has no alarms, and `tenon keyspace alter --max-bytes` sets the quota"),
        (["rangestream"], "call Range with a limit, or use `etcdctl snapshot save`"),
        (["/v2/"], "use version 3 of etcd's API"),
    ]

    /// Creates the answer to a call that the gateway lacks.
    init(unserved path: some StringProtocol) {
        let name = path.prefix(128).lowercased()
        let remedy = Self.remedies.first { $0.parts.contains { name.contains($0) } }?.text
        self.init(
            .unimplemented,
            "tenon-gateway does not serve \(path.prefix(128)): "
                + (remedy ?? "Docs/Guides/Etcd.md lists the calls"))
    }
}
