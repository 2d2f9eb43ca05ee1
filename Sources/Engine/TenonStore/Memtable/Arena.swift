internal import CTenon
internal import Glibc
internal import TenonCore

/// Growing memory for the memtable, addressed by 32-bit offsets.
///
/// No other type of the memtable owns raw memory. When the arena grows, offsets stay valid, but
/// pointers do not. `realloc` copies up to 32 MiB, which would stall a turn (Rule S9). So a large
/// arena reserves addresses, and grows in place.
///
/// - Invariant: Every access lies inside the first `count` bytes. Each call checks this.
@safe struct Arena: ~Copyable {
    /// The capacities at which the arena lies in reserved addresses.
    private static let reservedCapacities = 1 << 20...256 << 20

    /// The reserved addresses get their memory in steps of this size, which saves page faults.
    private static let populatedStep = 64 << 10

    private var base: UnsafeMutableRawPointer
    private var capacity: Int
    /// Whether the memory is a part of reserved addresses, and not from `malloc`.
    private var isReserved = false
    /// The offset up to which writes need neither more capacity nor new pages.
    private var ready: Int
    /// Bytes in use.
    private(set) var count = 0

    init(capacity: Int) {
        precondition(capacity > 0, "an arena of \(capacity) B")
        self.capacity = capacity
        ready = capacity
        unsafe base = Arena.reallocated(nil, to: capacity)
    }

    deinit { unsafe Arena.release(base, isReserved: isReserved) }

    private static func release(_ memory: UnsafeMutableRawPointer, isReserved: Bool) {
        guard isReserved else { return unsafe free(memory) }
        unsafe munmap(memory, reservedCapacities.upperBound)
    }

    /// Returns addresses that take no memory yet; nil if the process may have no more.
    private static func reserve() -> UnsafeMutableRawPointer? {
        let bytes = reservedCapacities.upperBound
        let memory = unsafe mmap(nil, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
        return unsafe Int(bitPattern: memory) == -1 ? nil : memory
    }

    @inline(never)
    private mutating func makeReady(upTo end: Int) {
        if end > capacity { grow(to: max(end, capacity * 2)) }
        guard isReserved else { return ready = capacity }
        let step = Arena.populatedStep
        let start = min(ready, end) / step * step
        ready = min(capacity, (end + step - 1) / step * step)
        unsafe ctenon_populate(base + start, ready - start)
    }

    private mutating func grow(to bytes: Int) {
        capacity = bytes
        let fits = Arena.reservedCapacities.contains(bytes)
        let reserved = unsafe fits ? isReserved ? base : Arena.reserve() : nil
        guard unsafe reserved != nil || isReserved else {
            return unsafe base = Arena.reallocated(base, to: bytes)
        }
        if let reserved = unsafe reserved {
            let result = unsafe mprotect(reserved, bytes, PROT_READ | PROT_WRITE)
            precondition(result == 0, "no memory for an arena of \(bytes) B")
        }
        let memory = unsafe reserved ?? Arena.reallocated(nil, to: bytes)
        guard unsafe memory != base else { return }
        unsafe memory.copyMemory(from: base, byteCount: count)
        unsafe Arena.release(base, isReserved: isReserved)
        unsafe base = memory
        isReserved = fits
    }

    private static func reallocated(
        _ old: UnsafeMutableRawPointer?, to capacity: Int
    ) -> UnsafeMutableRawPointer {
        guard let memory = unsafe realloc(old, capacity) else {
            preconditionFailure("no memory for an arena of \(capacity) B")
        }
        return unsafe memory
    }

    /// Appends `size` zeroed bytes, and returns their offset.
    ///
    /// - Complexity: O(size), amortised.
    mutating func allocate(_ size: Int) -> Int {
        let offset = allocate(unwritten: size)
        unsafe memset(base + offset, 0, size)
        return offset
    }

    /// Appends `size` bytes, all of which the caller writes. Returns their offset.
    mutating func allocate(unwritten size: Int) -> Int {
        let offset = count
        let end = offset + size
        precondition(size >= 0 && end <= Int(UInt32.max), "an arena of \(end) B: over 4 GiB")
        if end > ready { makeReady(upTo: end) }
        count = end
        return offset
    }

    /// Copies `bytes` to `offset`, inside allocated memory.
    mutating func write(_ bytes: Bytes, at offset: Int) {
        check(offset, bytes.count)
        let target = unsafe base + offset
        unsafe bytes.withUnsafeBytes { source in
            guard let start = source.baseAddress else { return }
            unsafe target.copyMemory(from: start, byteCount: source.count)
        }
    }

    mutating func write(byte: UInt8, at offset: Int) {
        check(offset, 1)
        unsafe base.storeBytes(of: byte, toByteOffset: offset, as: UInt8.self)
    }

    mutating func write(uint32 value: UInt32, at offset: Int) {
        check(offset, 4)
        unsafe base.storeBytes(of: value, toByteOffset: offset, as: UInt32.self)
    }

    mutating func write(uint64 value: UInt64, at offset: Int) {
        check(offset, 8)
        unsafe base.storeBytes(of: value, toByteOffset: offset, as: UInt64.self)
    }

    func uint32(at offset: Int) -> UInt32 {
        check(offset, 4)
        return unsafe base.loadUnaligned(fromByteOffset: offset, as: UInt32.self)
    }

    func uint64(at offset: Int) -> UInt64 {
        check(offset, 8)
        return unsafe base.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
    }

    /// Moves `size` bytes inside allocated memory. Source and target may overlap.
    mutating func move(_ size: Int, from source: Int, to target: Int) {
        check(source, size)
        check(target, size)
        unsafe memmove(base + target, base + source, size)
    }

    /// Counts the numbers below `bound` among the 64 ascending numbers at `offset`.
    ///
    /// The method compares the last numbers of groups of eight, then the numbers of one group,
    /// without branches. So the CPU can load several cache lines at the same time. A binary search
    /// would wait for each line.
    func countBelow(_ bound: UInt64, at offset: Int) -> Int {
        check(offset, 512)
        let numbers = unsafe UnsafeRawPointer(base + offset)
        var groups = 0
        for group in 0..<7 {
            let last = unsafe numbers.loadUnaligned(
                fromByteOffset: 64 * group + 56, as: UInt64.self)
            groups &+= last < bound ? 1 : 0
        }
        var count = 8 * groups
        let group = unsafe numbers + 64 * groups
        for place in 0..<8 {
            let number = unsafe group.loadUnaligned(fromByteOffset: 8 * place, as: UInt64.self)
            count &+= number < bound ? 1 : 0
        }
        return count
    }

    /// Begins to load the 64 bytes from `offset` on into the processor's cache.
    func prefetch(at offset: Int) {
        unsafe ctenon_prefetch(base + offset)
        unsafe ctenon_prefetch(base + min(offset + 63, count))
    }

    /// The same for `size` bytes. The loads overlap, so they take little longer than a single one.
    @inline(__always)
    func prefetch(_ size: Int, at offset: Int) {
        check(offset, size)
        for start in stride(from: offset, to: offset + size, by: 64) {
            unsafe ctenon_prefetch(base + start)
        }
    }

    /// The bytes of `range`. The pointer is valid until the next `allocate`.
    func pointer(to range: Range<Int>) -> UnsafeRawBufferPointer {
        check(range.lowerBound, range.count)
        return unsafe UnsafeRawBufferPointer(start: base + range.lowerBound, count: range.count)
    }

    @inline(__always)
    private func check(_ offset: Int, _ size: Int) {
        precondition(
            offset >= 0 && size >= 0 && offset <= count - size,
            "\(size) B at \(offset) of an arena of \(count) B")
    }
}
