// A program that gives the client its own threads and its own logger.
import Logging
import NIOPosix
import TenonClient

let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
var configuration = TenonClient.Configuration()
configuration.eventLoopGroup = group
configuration.logger = Logger(label: "bank")
configuration.logger?.logLevel = .debug
try await withTenonClient(endpoints: [CommandLine.arguments[1]], configuration: configuration) {
    try await $0.keyspace("default").put("dave", "100")
    let balance = try await $0.keyspace("default").get("dave")
    precondition(balance?.text == "100")
}
try await group.shutdownGracefully()
