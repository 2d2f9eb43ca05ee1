import ArgumentParser
import TenonCore
import TenonEtcd
import TenonGateway
import TenonSecurity
import TenonText

/// The options of `serve` with which a gateway takes the place of a particular etcd.
struct CompatibilityOptions: ParsableArguments {
    /// The versions of TLS, as etcd spells them.
    enum TLSVersion: String, CaseIterable, ExpressibleByArgument {
        case tls12 = "TLS1.2"
        case tls13 = "TLS1.3"
    }

    @Option(
        help: ArgumentHelp("The certificate for clients (default: --certs).", valueName: "file"))
    var certFile: String?

    @Option(help: ArgumentHelp("The key of that certificate.", valueName: "file"))
    var keyFile: String?

    @Option(
        help: ArgumentHelp(
            "The CAs of clients, whose common names are their principals (default: Tenon's CA).",
            valueName: "file"))
    var trustedCaFile: String?

    @Option(help: ArgumentHelp("A list of revoked certificates of clients.", valueName: "file"))
    var clientCrlFile: String?

    @Option(
        defaultAsFlag: true,
        help: ArgumentHelp("Refuse all clients without a certificate.", valueName: "true|false"))
    var clientCertAuth: Bool?

    @Option(help: ArgumentHelp("The oldest version of TLS for clients.", valueName: "version"))
    var tlsMinVersion = TLSVersion.tls13

    @Option(
        help: ArgumentHelp(
            "Give a common name, such as db1.example.com, another principal. Without a common "
                + "name, a DNS name, address or URI counts. Can be repeated.",
            valueName: "name=principal"))
    var principal: [String] = []

    @Option(
        help: ArgumentHelp(
            "Let clients without a certificate or token act as this principal.",
            valueName: "principal"))
    var anonymous: String?

    @OptionGroup var limits: LimitOptions

    @Option(help: ArgumentHelp("The version of etcd that clients see.", valueName: "3.x.y"))
    var etcdVersion = EtcdService.version

    func validate() throws {
        _ = try limits.parsed()
        let numbers = etcdVersion.split(separator: ".", omittingEmptySubsequences: false)
        guard numbers.count == 3, numbers[0] == "3",
            numbers.allSatisfy({ UInt16($0)?.description == String($0) })
        else { throw ValidationError("Give --etcd-version a version such as 3.6.5.") }
        guard (certFile == nil) == (keyFile == nil) else {
            throw ValidationError("Give --cert-file and --key-file together.")
        }
        guard trustedCaFile != nil || principal.isEmpty else {
            throw ValidationError("--principal needs --trusted-ca-file.")
        }
        guard anonymous == nil || clientCertAuth != true else {
            throw ValidationError("Give either --anonymous or --client-cert-auth.")
        }
    }

    /// Whether an option needs TLS.
    var needsTLS: Bool {
        [certFile, trustedCaFile, clientCrlFile, anonymous].contains { $0 != nil }
            || clientCertAuth == true || tlsMinVersion == .tls12
    }

    /// Returns the settings of TLS. `folder` has the gateway's certificates of Tenon.
    func tls(with folder: CertificateFolder?) throws -> TLSSettings {
        guard folder != nil || certFile != nil else {
            throw ValidationError("No certificates are named: use --certs DIR, or --plaintext.")
        }
        var tls = TLSSettings(folder: folder)
        if let certFile, let keyFile { tls.identity = (certFile, keyFile) }
        (tls.authoritiesFile, tls.revocationsFile) = (trustedCaFile, clientCrlFile)
        (tls.needsCertificate, tls.allowsTLS12) = (clientCertAuth == true, tlsMinVersion == .tls12)
        tls.anonymous = try anonymous.map(Self.checked)
        for pair in principal {
            guard let sign = pair.lastIndex(of: "=") else {
                throw ValidationError("Give --principal a NAME=PRINCIPAL, not \"\(pair)\".")
            }
            let name = try Self.checked(String(pair[sign...].dropFirst()))
            let commonName = String(pair[..<sign])
            guard tls.principals.updateValue(name, forKey: commonName) ?? name == name else {
                throw ValidationError("--principal gives \(commonName) two principals: give one.")
            }
        }
        return tls
    }

    private static func checked(_ name: String) throws -> String {
        guard Limits.isName(name) else {
            throw ValidationError("\"\(name)\" is no principal: use letters, digits, - and _.")
        }
        return name
    }
}
