/// Whether `fault` is planted in this process. Always `false` in an ordinary release build.
@inlinable
@inline(__always)
package func isPlanted(_ fault: PlantedFault) -> Bool {
    #if PLANTED_FAULTS
        return unsafe plantedFault == fault
    #else
        return false
    #endif
}

#if PLANTED_FAULTS
    /// The planted fault, which is set once before the engine runs.
    @usableFromInline
    nonisolated(unsafe) package var plantedFault: PlantedFault?

    extension PlantedFault {
        /// Creates the fault with this name, as given to `--plant`.
        package init?(name: String) {
            guard let fault = PlantedFault.allCases.first(where: { "\($0)" == name }) else {
                return nil
            }
            self = fault
        }
    }
#endif
