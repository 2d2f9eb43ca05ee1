package import TenonCore
package import TenonStore

/// Restores a state machine from its store, one page of system keys at a time.
///
/// The node uses this type when it installs a snapshot while its event loop runs. Each step is
/// short and never waits for the disk (Rule S9). Until the end, the node applies no entry to the
/// store, and no job changes the store.
package struct StateMachineRestore {
    /// The result of a step.
    package enum Step {
        /// The caller loads these blocks, then calls again.
        case needs(BlockRead)
        /// The restore is not finished. The caller lets other work run, then calls again.
        case more
        /// The state machine is complete.
        case done(StateMachine)
    }

    private let machine: StateMachine
    /// The ranges that are not read yet, in order.
    private var ranges: [StoreRange] = []
    private var blocks = PinnedBlocks()

    /// The number of sessions that a step restores: a few milliseconds of work.
    static let rowsPerStep = 1_024

    /// Begins a restore with the store's flush record.
    ///
    /// - Throws: `invalidConfiguration`, or `damagedState` if the record is not valid or belongs to
    ///   another tablet.
    package init(
        store: Store, tablet: TabletID, bounds: KeyInterval, generation: Generation = .first,
        configuration: StateMachine.Configuration
    ) throws(KVError) {
        try configuration.validate()
        try self.init(
            of: StateMachine(
                unrestored: store, tablet: tablet, bounds: bounds, generation: generation,
                configuration: configuration))
    }

    init(of machine: StateMachine) throws(KVError) {
        self.machine = machine
        guard try machine.restoreRecord() else { return }
        ranges =
            SessionTable.storedRanges(itemsMax: StateMachineRestore.rowsPerStep) + [
                TransactionTable.storedRange(itemsMax: StateMachineRestore.rowsPerStep),
                StateMachine.expiryRange(from: .zero, itemsMax: 1),
            ]
    }

    /// Adds the blocks that a step requested.
    package func add(_ loaded: LoadedBlocks) { blocks.add(loaded) }

    /// Restores the next page of sessions or transactions.
    ///
    /// - Throws: `damagedState` if a session is not valid.
    package mutating func step() throws(KVError) -> Step {
        guard let range = ranges.first else {
            machine.checkInvariants()
            return .done(machine)
        }
        switch machine.store.scan(range, at: .newest, blocks: blocks) {
        case .needs(let read): return .needs(read)
        case .ready(let page) where StateMachine.isExpiryRow(range.lower.bytes):
            // The expiries stay in the store.
            if page.rows.count > 0 || page.rest != nil { machine.expiries.noteUnknownRows() }
            machine.expiries.adoptedAt = machine.lastVersion
            ranges.removeFirst()
            return .more
        case .ready(let page):
            try machine.restoreRows(from: page)
            if let rest = page.rest { ranges[0] = rest } else { ranges.removeFirst() }
            // The next page shares at most one block with this page, so all blocks are released.
            blocks = PinnedBlocks()
            return .more
        }
    }

    /// Runs all steps, and waits for the disk. Only a starting node may do this.
    mutating func run() throws(KVError) {
        while true {
            switch try step() {
            case .more: continue
            case .done: return
            case .needs(let read):
                do throws(StoreError) { add(try read.run()) } catch { throw .store(error) }
            }
        }
    }
}
