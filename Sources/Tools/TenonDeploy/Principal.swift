import TenonWire

/// A client that a deployment needs, with its rights.
struct Principal {
    static let backup: String = "backup"
    static let follower: String = "standby"
    static let gateway: String = "gateway"
    static let prometheus: String = "prometheus"

    /// The duties of persons. Once the last is granted, the persons can do all that `admin` did.
    static let personalDuties: [Duty] = [.operator, .auditor, .security]

    let name: String
    /// The built-in roles.
    var duties: [String] = []
    /// The rule of the role that has the client's name, as for `tenon access role create`.
    var rule: String?
    /// The addresses at which the client serves others.
    var hosts: [String] = []

    /// Whether no person may have this name. The CA has a folder `issued`.
    static func isReserved(_ name: String) -> Bool {
        [AccessRules.firstPrincipal, BreakGlass.principal, backup, gateway, prometheus, "issued"]
            .contains(name)
    }

    static func persons(of deployment: Deployment) -> [Principal] {
        personalDuties.compactMap { duty in
            deployment.persons[duty].map { Principal(name: $0, duties: [duty.rawValue]) }
        }
    }

    /// Returns `admin` and the services.
    static func builtIn(of deployment: Deployment) -> [Principal] {
        var all: [Principal] = [
            Principal(name: AccessRules.firstPrincipal),
            Principal(name: prometheus, duties: [Duty.monitor.rawValue]),
        ]
        if deployment.backup != nil {
            all.append(Principal(name: backup, duties: [Duty.auditor.rawValue], rule: "* export"))
        }
        // The record of the pair gives the followers their rights.
        if deployment.partner != nil { all.append(Principal(name: follower)) }
        if let served = deployment.gateway {
            all.append(
                Principal(
                    name: gateway, rule: "\(served.keyspace): read,write,export",
                    hosts: deployment.clusters.flatMap(\.hosts).filter {
                        served.hosts.contains($0.name)
                    }.map(\.address)
                        + (deployment.kubernetes?.gatewayAddresses ?? [])
                ))
        }
        return all
    }
}
