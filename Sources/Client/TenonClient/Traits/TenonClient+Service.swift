#if ServiceLifecycle
    public import ServiceLifecycle

    extension TenonClient: Service {
        /// Waits for a graceful shutdown or a cancellation, and then closes the client.
        ///
        /// Calls that are still running then fail. So list the client before the services that use
        /// it: a `ServiceGroup` stops them in reverse order.
        public func run() async {
            // The only error is the cancellation, which also closes the client.
            try? await gracefulShutdown()
            await shutdown()
        }
    }
#endif
