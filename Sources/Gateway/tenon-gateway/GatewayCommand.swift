import ArgumentParser
import TenonCore

/// The program `tenon-gateway`.
@main
struct GatewayCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tenon-gateway",
        abstract: "Serve the protocol of etcd from a keyspace of Tenon.",
        discussion: "Docs/Guides/Etcd.md lists the calls, and the differences from etcd.",
        version: Release.version, subcommands: [Serve.self, Migrate.self, Snapshot.self])
}
