import NIOHTTP1
import TenonClient
import TenonOperations
import TenonText
import TenonWire

/// The paths that show the whole cluster, on a node and in `tenon console`.
extension ClusterSurveyor {
    /// Returns nil for a path that shows a single node.
    ///
    /// - Parameter rights: they decide which borders of tablets appear.
    nonisolated func answer(
        _ observation: Resource.Observation, _ target: RequestTarget, for rights: Rights
    ) async throws(Response) -> Response? {
        do {
            return switch observation {
            case .cluster: Response(type: Response.jsonType, try await survey().statusText)
            case .overview: Response(json: try await survey().overview(for: rights))
            case .whatIf: Response(json: try await survey().whatIf(losing: Self.lost(in: target)))
            case .load: Response(json: try await load())
            case .day: Response(json: try await day())
            case .metrics, .status, .events, .slow, .history: nil
            }
        } catch let refusal as Response {
            throw refusal
        } catch let error as TenonError {
            throw Response(error)
        } catch {
            throw Response(.unprocessableEntity, error: "invalid", "\(error)")
        }
    }

    private static func lost(in target: RequestTarget) throws(Response) -> [String] {
        let list = try target.parameters(allowing: ["lose"])["lose"]?.array ?? []
        return String(decoding: list, as: UTF8.self).split(separator: ",").map(String.init)
    }
}
