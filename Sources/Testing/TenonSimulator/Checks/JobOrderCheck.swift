internal import TenonCore
internal import TenonNodeLoop

/// Checks that the jobs of a lane change each folder in the order in which the node started them.
///
/// The check looks at the paths on the disk, not at the keys of the jobs. So it also finds a job
/// that lacks a key.
struct JobOrderCheck {
    /// The newest job of each lane that has changed the folder of a replica or a snapshot.
    private var newest: [BackgroundJob.Lane: [String: JobID]] = [:]

    /// Notes the paths that a job has changed. Returns the problem; nil if there is none.
    mutating func note(_ job: BackgroundJob, changed paths: [String]) -> String? {
        for path in paths {
            let names = path.split(separator: "/").drop { $0 != "tablets" && $0 != "snapshots" }
            guard names.count > 1 else { continue }
            let folder = names.prefix(2).joined(separator: "/")
            let other = newest[job.lane, default: [:]].updateValue(job.id, forKey: folder)
            if let other, other > job.id {
                return "job \(job.id) changes \(path) after job \(other)"
            }
        }
        return nil
    }
}
