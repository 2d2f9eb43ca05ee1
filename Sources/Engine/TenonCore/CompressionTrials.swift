/// Decides which blocks of a table, or which batches of the log, are compressed.
///
/// Some values do not get smaller, for example encrypted values and pictures. Trying to compress
/// every block would take a fifth of a merge's time. So after four vain trials in a row, only every
/// sixteenth block is tried.
package struct CompressionTrials: Sendable {
    private static let vainTrialsMax = 4
    private static let restBlocks = 15

    private var vainTrials = 0
    /// Number of blocks to store without a trial, before the next trial.
    private var restingBlocks = 0

    package init() {}

    /// Whether to try to compress the next block.
    package var isWorthTrying: Bool { restingBlocks == 0 }

    /// Records the size of the last block, and its size in the file including the frame.
    package mutating func note(bytes: Int, stored: Int) {
        if restingBlocks > 0 {
            restingBlocks -= 1
        } else if stored < bytes {
            vainTrials = 0
        } else {
            vainTrials += 1
            if vainTrials >= CompressionTrials.vainTrialsMax {
                restingBlocks = CompressionTrials.restBlocks
            }
        }
    }
}
