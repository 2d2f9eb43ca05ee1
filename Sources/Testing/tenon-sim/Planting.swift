import ArgumentParser
import TenonCore

/// The option `--plant`, which breaks one rule of the engine before the simulation starts. Only a
/// debug build, or one with the package trait `PlantedFaults`, has this option.
struct Planting: ParsableArguments {
    #if PLANTED_FAULTS
        @Option(help: "Plant this fault into the engine: see tenon-sim planted --list.")
        var plant: String?

        func validate() throws {
            guard let plant else { return }
            guard let fault = PlantedFault(name: plant) else {
                throw ValidationError("--plant: there is no fault \(plant)")
            }
            unsafe plantedFault = fault
        }
    #endif

    /// The arguments with which a child process plants the same fault.
    static var arguments: [String] {
        #if PLANTED_FAULTS
            if let fault = unsafe plantedFault { return ["--plant", "\(fault)"] }
        #endif
        return []
    }
}
