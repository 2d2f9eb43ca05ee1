import FoundationEssentials
internal import Glibc

/// A process, identified by its process ID and its start time. Linux reuses process IDs, so the ID
/// alone could name a later process.
///
/// The pid file `DIR/nK/pid` contains both numbers, with a space between them and a line feed at
/// the end.
package struct ProcessIdentity: Hashable, Sendable {
    package let pid: Int32
    /// The start time in clock ticks since the boot of the machine: field 22 of `/proc/PID/stat`.
    let startTicks: UInt64
}

extension ProcessIdentity {
    /// Finds the running process with this ID; nil if there is none.
    init?(runningAs pid: Int32) {
        guard let stat = ProcessStat.read(of: pid) else { return nil }
        self.init(pid: pid, startTicks: stat.startTicks)
    }

    /// Reads the content of a pid file, as ``fileText`` returns it; nil for any other text.
    init?(fileText: String) {
        let fields = fileText.split(whereSeparator: \.isWhitespace)
        guard fields.count == 2, let pid = Int32(fields[0]), pid > 0,
            let startTicks = UInt64(fields[1])
        else { return nil }
        self.init(pid: pid, startTicks: startTicks)
    }

    /// Returns the living descendants of this process, parents first. The processes in `spared`
    /// and their descendants are left out.
    package static func descendants(except spared: Set<ProcessIdentity> = []) -> [ProcessIdentity] {
        trees(except: spared) { $0.parent == getpid() }
    }

    /// Returns the living processes of the session that this process has begun, and their
    /// descendants. This process comes first.
    package func sessionMembers() -> [ProcessIdentity] {
        // Linux reuses the ID only after the end of the session.
        guard ProcessStat.read(of: pid)?.startTicks ?? startTicks == startTicks else { return [] }
        let all = Self.trees(except: []) { $0.session == pid }
        return all.filter { $0 == self } + all.filter { $0 != self }
    }

    private static func trees(except spared: Set<ProcessIdentity>, isRoot: (ProcessStat) -> Bool)
        -> [ProcessIdentity]
    {
        var (found, place) = ([ProcessIdentity](), 0)
        let names = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
        var children: [Int32: [ProcessIdentity]] = [:]
        for pid in names.compactMap({ Int32($0) }) {
            guard let stat = ProcessStat.read(of: pid), stat.state != .ended else { continue }
            let process = ProcessIdentity(pid: pid, startTicks: stat.startTicks)
            if spared.contains(process) { continue }
            if isRoot(stat) {
                found.append(process)
            } else {
                children[stat.parent, default: []].append(process)
            }
        }
        while place < found.count {
            found += children.removeValue(forKey: found[place].pid) ?? []
            place += 1
        }
        return found
    }

    /// The content of the pid file.
    var fileText: String { "\(pid) \(startTicks)\n" }

    /// The present state of this process. A later process with the same ID does not count.
    package var state: ProcessState {
        guard let stat = ProcessStat.read(of: pid), stat.startTicks == startTicks else {
            return .ended
        }
        return stat.state
    }

    /// Sends a signal to this process. Returns false if the process has ended.
    ///
    /// The method first compares the process ID and the start time. So a stale pid file never leads
    /// to a signal to another process.
    @discardableResult
    package func signal(_ number: Int32) -> Bool {
        guard state != .ended else { return false }
        return kill(pid, number) == 0
    }

    /// Kills the process. If it is a child of this process, waits for its end and collects its exit
    /// status, also if it has ended earlier.
    ///
    /// A zombie stops the exit tests of Swift Testing, which wait for any child.
    package func killAndReap() {
        guard ProcessStat.read(of: pid)?.startTicks == startTicks else { return }
        kill(pid, SIGKILL)
        _ = waitpid(pid, nil, 0)
    }

    /// Collects the exit status if the process is an ended child of this process. Otherwise, the
    /// child would remain as a zombie.
    package func reap() {
        _ = waitpid(pid, nil, WNOHANG)
    }
}

/// The state of a process: running, stopped by SIGSTOP, or ended. A zombie without other threads
/// has ended.
package enum ProcessState: String, Codable, Sendable {
    case running
    case paused
    case ended
}

/// The fields of `/proc/PID/stat` that a local cluster uses.
struct ProcessStat: Hashable, Sendable {
    let state: ProcessState
    let parent: Int32
    let session: Int32?
    let startTicks: UInt64

    /// - Parameter text: A line of the form `PID (NAME) STATE …`. The name can contain spaces and
    ///   brackets, so the fields are counted from the last closing bracket. Source: proc(5).
    init?(parsing text: String) {
        guard let nameEnd = text.lastIndex(of: ")") else { return nil }
        // The array begins after the name, with field 3 (state). So field 20 (number of threads)
        // has index 17, and field 22 (start time) has index 19.
        let fields = text[text.index(after: nameEnd)...].split(separator: " ")
        guard fields.count > 19, let parent = Int32(fields[1]), let threads = Int(fields[17]),
            let startTicks = UInt64(fields[19])
        else { return nil }
        self.startTicks = startTicks
        self.parent = parent
        session = Int32(fields[3])
        state =
            switch fields[0] {
            // A killed process becomes a zombie when its main thread ends. Another thread may still
            // wait for the disk. Until that thread ends, the process holds its port and the lock of
            // its folder.
            case "Z": threads > 1 ? .running : .ended
            case "X", "x": .ended
            case "T", "t": .paused
            default: .running
            }
    }

    /// Reads the fields of the process with this ID; nil if there is no such process.
    static func read(of pid: Int32) -> ProcessStat? {
        guard let bytes = FileManager.default.contents(atPath: "/proc/\(pid)/stat") else {
            return nil
        }
        // The kernel cuts a name after 15 bytes, even within a character.
        return ProcessStat(parsing: String(decoding: bytes, as: UTF8.self))
    }
}
