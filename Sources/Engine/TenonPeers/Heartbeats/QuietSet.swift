package import TenonCore
import TenonPeerWire
import TenonRaft

/// The idle groups that this node leads and a peer follows, as a numbered set (Rule C9). The peer
/// keeps the same groups in a ``QuietFollowing``.
///
/// The set number rises with every group that joins or leaves, and is never reused in a boot. This
/// node sends the changes to the peer. The peer names the number that it holds in each heartbeat
/// answer:
///
///     this node                                        peer
///     join(a), join(b): set 2  ── QuietChange 0 → 2 ─▶ holds set 2
///                              ── heartbeat, set 2 ──▶ the heartbeat speaks for a and b
///     a and b are held         ◀── answer, set 2 ─────
///
/// A group is *held* if it joined at or before the number that the peer holds. Only then do both
/// nodes have the group in the same set, so that the peer's answers speak for the group.
package struct QuietSet {
    private struct Element {
        var group: QuietGroup
        /// The set number with which the group joined.
        var joinedAt: UInt64
    }

    /// The current set number.
    package private(set) var number: UInt64 = 0
    private var elements: [TabletID: Element] = [:]
    /// The changes after ``base``, in order.
    private var changes: [(number: UInt64, tablet: TabletID)] = []
    /// The oldest set number from which ``changes`` lead to the current set. A peer that holds an
    /// older number gets the whole set.
    private var base: UInt64 = 0
    /// The set number up to which the peer was sent all changes. If this is 0, the peer gets the
    /// whole set.
    private var sentNumber: UInt64 = 0
    /// The set number at the last repetition of lost changes.
    private var repeatedAt: UInt64 = 0
    /// The set number that the peer held at its last answer; 0 for none.
    private(set) var heldNumber: UInt64 = 0
    /// The peer's boot; 0 while unknown. A restarted peer holds no set.
    package private(set) var peerBoot = BootNumber(0)

    /// The largest number of ``changes``. A peer that lacks older changes gets the whole set.
    private static let changesMax = 65_536

    var isEmpty: Bool { elements.isEmpty }
    var count: Int { elements.count }
    var hasUnsentChanges: Bool { sentNumber != number }
    func contains(_ tablet: TabletID) -> Bool { elements[tablet] != nil }
    /// Returns the state in which the group became idle, as announced to the peer.
    func point(of tablet: TabletID) -> Raft.RestPoint? { elements[tablet]?.group.point }

    /// Whether the peer holds the group.
    package func isHeld(_ tablet: TabletID) -> Bool {
        elements[tablet].map { $0.joinedAt <= heldNumber } ?? false
    }

    /// The tablets of the set, in ascending order.
    package var tablets: [TabletID] { elements.keys.sorted() }

    mutating func join(_ group: QuietGroup) {
        number += 1
        elements[group.tablet] = Element(group: group, joinedAt: number)
        note(group.tablet)
    }

    /// Moves a group of the set to a later entry. A peer that holds the group continues to hold it.
    mutating func renew(_ group: QuietGroup) {
        number += 1
        elements[group.tablet]?.group = group
        note(group.tablet)
    }

    /// Removes a group that is no longer idle. Does nothing if the group is not in the set.
    mutating func leave(_ tablet: TabletID) {
        guard elements.removeValue(forKey: tablet) != nil else { return }
        number += 1
        note(tablet)
    }

    private mutating func note(_ tablet: TabletID) {
        changes.append((number, tablet))
        checkChanges()
        guard changes.count > QuietSet.changesMax else { return }
        base = changes[changes.count / 2].number
        changes.removeFirst(changes.count / 2 + 1)
    }

    /// Stops the process if ``changes`` do not contain every change after ``base``. The peer would
    /// miss a change, and keep a group idle that is no longer idle here.
    private func checkChanges() {
        precondition(
            base + UInt64(changes.count) == number,
            "\(changes.count) changes do not lead from set \(base) to set \(number)")
    }

    /// Notes the peer's boot. If the peer has restarted, every group leaves the set.
    /// - Returns: the groups that left.
    mutating func meet(_ boot: BootNumber) -> [TabletID] {
        guard boot != peerBoot else { return [] }
        let left = tablets
        peerBoot = boot
        number += 1
        elements = [:]
        changes = []
        base = number
        sentNumber = 0
        heldNumber = 0
        return left
    }

    /// Returns the changes that the peer was not sent yet, and counts them as sent. Returns nil if
    /// there are none, or if the peer's boot is unknown.
    mutating func takeChange(boot: BootNumber, epoch: Epoch) -> QuietChange? {
        guard hasUnsentChanges, peerBoot > BootNumber(0) else { return nil }
        precondition(sentNumber < number, "set \(sentNumber) was sent before set \(number)")
        // The changes after the last sent number are no longer all remembered.
        if sentNumber < base { sentNumber = 0 }
        var change = QuietChange(
            boot: boot, peerBoot: peerBoot, epoch: epoch, from: sentNumber, to: number,
            joined: [], gone: [])
        if sentNumber == 0 {
            for tablet in tablets {
                if let element = elements[tablet] { change.joined.append(element.group) }
            }
        } else {
            for tablet in changed(after: sentNumber) {
                if let element = elements[tablet] {
                    change.joined.append(element.group)
                } else {
                    change.gone.append(tablet)
                }
            }
        }
        sentNumber = number
        return change
    }

    private func changed(after start: UInt64) -> [TabletID] {
        let first = changes.firstIndex { $0.number > start } ?? changes.endIndex
        var seen = Set<TabletID>()
        return changes[first...].map(\.tablet).filter { seen.insert($0).inserted }
    }

    /// Notes the set number in the peer's answer to a heartbeat. The heartbeat must be newer than
    /// all heartbeats that were answered before.
    ///
    /// - Parameters:
    ///   - held: the set number that the peer holds; 0 for none.
    ///   - named: the set number in the heartbeat. All changes up to this number were sent before
    ///     the heartbeat.
    /// - Returns: the groups of the changes that the peer has confirmed now. Some of these groups
    ///   may have left the set again.
    @discardableResult
    mutating func answered(held: UInt64, named: UInt64) -> [TabletID] {
        let isKnown = held >= base && held <= number
        heldNumber = held <= number ? held : 0
        // The peer lacks changes that were sent before the heartbeat, so these changes were lost.
        // They are sent again, unless a repetition is already on its way.
        if !isKnown || held < named, named >= repeatedAt {
            sentNumber = isKnown ? held : 0
            repeatedAt = number
        }
        guard isKnown else { return [] }
        let taken = changes.prefix { $0.number <= held }
        changes.removeFirst(taken.count)
        base = held
        checkChanges()
        return taken.map(\.tablet)
    }
}
