import Support

/// Makes a payment exactly once, although its answers can get lost.
@main
struct Payment {
    static func main() async throws {
        try await withTenonClient(endpoints: endpoints) { tenon in
            let accounts = tenon.keyspace("default")
            try await accounts.put("payment/balance", "100")
            try await accounts.deleteRange(prefix: "payment/done/")
            // The caller repeats the payment, for example because it has not seen the first answer.
            for _ in 1...2 {
                try await accounts.transaction(once: "payment/done/4711", request: 40) { tx in
                    tx.add(-40, to: "payment/balance", within: 0 ... .max)
                }
                print("paid, balance", try await accounts.get("payment/balance")?.amount ?? 0)
            }
        }
    }
}
