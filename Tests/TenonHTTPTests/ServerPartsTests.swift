import NIOCore
import NIOHTTP1
import TenonClient
import TenonCore
import TenonOperations
import Testing

@testable import TenonHTTP

/// The parts of the server that keep state between requests.
@Suite struct ServerPartsTests {
    @Test func `an admission ends with its token, its rules or any of its headers`() throws {
        let headers: HTTPHeaders = ["Host": "localhost", "Authorization": "Bearer a"]
        let (now, end) = (WallTime(milliseconds: 1), WallTime(milliseconds: 2))
        let grounds = Admission.Grounds(headers, .token, rules: 1)
        let admission = try #require(Admission(of: Visitor(validUntil: end), on: grounds))
        #expect(admission.covers(grounds, at: now))
        #expect(!admission.covers(grounds, at: end))
        #expect(!admission.covers(Admission.Grounds(headers, .token, rules: 2), at: now))
        #expect(!admission.covers(Admission.Grounds(headers, .duty, rules: 1), at: now))
        for name in ["Host", "Origin", "Sec-Fetch-Site", "Authorization"] {
            for value in ["Bearer b", "Bearer ", "Bearer ab"] {
                var other = headers
                other.replaceOrAdd(name: name, value: value)
                #expect(!admission.covers(Admission.Grounds(other, .token, rules: 1), at: now))
            }
        }
    }

    @Test func `unread events have a bound, and leave the memory for bodies alone`() {
        var bounds = HTTPBounds(connectionsMax: 8)
        var verdicts = [
            bounds.reserve(events: HTTPBounds.eventBytesMax), bounds.reserve(events: 1 << 20),
            bounds.reserve(events: 100), bounds.reserve(body: 1 << 20),
        ]
        bounds.release(events: HTTPBounds.eventBytesMax)
        verdicts.append(bounds.reserve(events: 1 << 20))
        #expect(verdicts == [true, false, true, true, true])
    }

    @Test func `the bodies of watches have a bound, and leave the memory for other bodies alone`() {
        var bounds = HTTPBounds(connectionsMax: 8)
        var (first, second) = (0, 0)
        let verdicts = [
            bounds.resize(watchBody: &first, to: HTTPBounds.watchBodyBytesMax),
            bounds.resize(watchBody: &second, to: 1), bounds.resize(watchBody: &second, to: 0),
            bounds.reserve(body: 1 << 20), bounds.resize(watchBody: &first, to: 0),
            bounds.resize(watchBody: &second, to: 1),
        ]
        #expect(verdicts == [true, false, true, true, true, true])
    }

    @Test func `a head has the present date and epoch, and no header of an earlier answer`() {
        var heads = ResponseHeads()
        let value = Response(.ok, type: "a/b", body: "abc", version: Version(7))
        var moment = ClusterMoment(time: WallTime(milliseconds: 0))
        let first = heads.head(of: value, keepsAlive: true, at: moment)
        #expect(first.headers["ETag"] == ["\"7\""] && first.headers["Content-Length"] == ["3"])
        moment.time = WallTime(milliseconds: 1_000)
        let second = heads.head(of: .starting, keepsAlive: false, at: moment)
        #expect(second.headers["ETag"] == [] && second.headers["Connection"] == ["close"])
        #expect(second.headers["Date"] == ["Thu, 01 Jan 1970 00:00:01 GMT"])
        moment.epoch = Epoch(2)
        let third = heads.head(of: value, keepsAlive: true, at: moment)
        #expect(third.headers[EpochHeader.name] == ["2"])
    }

    @Test func `a head names the time only while the cluster agrees on it, rounded down`() {
        var heads = ResponseHeads()
        let times = [false, true, false].map { isAgreed in
            let moment = ClusterMoment(time: WallTime(milliseconds: 7_999), isAgreed: isAgreed)
            return heads.head(of: .starting, keepsAlive: true, at: moment).headers["Tenon-Time"]
        }
        #expect(times == [[], ["7"], []])
    }
}
