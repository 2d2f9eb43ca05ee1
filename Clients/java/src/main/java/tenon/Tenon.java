package tenon;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.*;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.List;
import java.util.regex.Pattern;
import javax.net.ssl.*;

/**
 * The connections to a cluster. Create one client for a process. Threads can share all objects of this library, and a
 * call that fails throws a {@link TenonException}.
 */
public final class Tenon implements AutoCloseable {
  private static final long TIMEOUT_MILLIS = 10_000;
  private static final Pattern LOOPBACK =
      Pattern.compile("(?i)localhost|\\[::1]|127(\\.(25[0-5]|2[0-4]\\d|1?\\d?\\d)){3}");

  private final Transport transport;

  /** Creates a client without TLS of its own: for http on loopback, or for certificates that the JVM trusts. */
  public Tenon(List<String> endpoints, String token) { this(endpoints, token, null); }

  /**
   * Creates a client, which connects at its first call.
   *
   * @param endpoints the URLs of the nodes' HTTP addresses; the client begins with the first
   * @param token a service token, from {@code tenon access token create}
   * @param tls the context for https, for example from {@link #tls}; null for the default of the JVM
   */
  public Tenon(List<String> endpoints, String token, SSLContext tls) { this(endpoints, token, tls, false); }

  /** Creates a client for which http may carry the token beyond loopback, such as to a proxy. */
  public static Tenon allowingPlainHttp(List<String> endpoints, String token) {
    return new Tenon(endpoints, token, null, true);
  }

  private Tenon(List<String> endpoints, String token, SSLContext tls, boolean allowsPlainHttp) {
    String schemes = tls == null ? "https?" : "https";
    // The error repeats no URL, because a wrong one can contain a secret.
    if (endpoints.isEmpty() || !endpoints.stream().allMatch(url -> url.matches(schemes + "://[^/@]+(/.*)?"))) {
      throw new IllegalArgumentException("the endpoints must be URLs of " + schemes + ", without a user or a password");
    }
    List<URI> urls = endpoints.stream().map(url -> URI.create(url.replaceAll("/+$", ""))).toList();
    if (!allowsPlainHttp) urls.forEach(Tenon::requirePrivacy);
    if (!token.strip().matches("[ -~]*")) throw new IllegalArgumentException("the token has an invalid character");
    boolean needsDefault = tls == null && urls.stream().anyMatch(url -> url.getScheme().equals("https"));
    var sockets = needsDefault ? (SSLSocketFactory) SSLSocketFactory.getDefault() : null;
    transport = new Transport(urls, token.strip(), tls == null ? sockets : tls.getSocketFactory());
  }

  /** Reads the PEM files {@code ca.pem}, {@code client.pem} and {@code client.key}. The last two may be null. */
  public static SSLContext tls(Path ca, Path certificate, Path key) throws IOException, GeneralSecurityException {
    KeyStore trusted = KeyStore.getInstance("PKCS12"), own = KeyStore.getInstance("PKCS12");
    trusted.load(null, null);
    own.load(null, null);
    for (Certificate each : certificates(ca)) trusted.setCertificateEntry("ca" + trusted.size(), each);
    if (certificate != null) {
      Certificate[] chain = certificates(certificate);
      var encoded = new PKCS8EncodedKeySpec(blocks(key, "PRIVATE KEY").get(0));
      PrivateKey secret = KeyFactory.getInstance(chain[0].getPublicKey().getAlgorithm()).generatePrivate(encoded);
      own.setKeyEntry("client", secret, new char[0], chain);
    }
    var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    trust.init(trusted);
    var keys = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    keys.init(own, new char[0]);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(keys.getKeyManagers(), trust.getTrustManagers(), null);
    return context;
  }

  /** Returns a keyspace, without a request. Each of its calls may take 10 s, with all attempts. */
  public Keyspace keyspace(String name) { return new Keyspace(new Calls(transport, name, TIMEOUT_MILLIS, null, null)); }

  /** Closes the connections. Close locks and watches first. */
  @Override public void close() { transport.close(); }

  private static void requirePrivacy(URI url) {
    if (url.getScheme().equals("https") || url.getHost() != null && LOOPBACK.matcher(url.getHost()).matches()) return;
    throw new IllegalArgumentException(
        "http would send the token to " + url.getAuthority() + " in clear text: use https, or allowingPlainHttp");
  }

  private static Certificate[] certificates(Path file) throws IOException, GeneralSecurityException {
    var all = new ByteArrayOutputStream();
    blocks(file, "CERTIFICATE").forEach(all::writeBytes);
    var factory = CertificateFactory.getInstance("X.509");
    return factory.generateCertificates(new ByteArrayInputStream(all.toByteArray())).toArray(new Certificate[0]);
  }

  /** Returns the blocks of a PEM file with this label. The file can also have comments and revocation lists. */
  private static List<byte[]> blocks(Path file, String label) throws IOException {
    var found = Pattern.compile("(?m)^-----BEGIN " + label + "-----([^-]+)").matcher(Files.readString(file)).results();
    List<byte[]> blocks = found.map(block -> Base64.getMimeDecoder().decode(block.group(1))).toList();
    if (blocks.isEmpty()) throw new IOException(file + " has no block BEGIN " + label);
    return blocks;
  }
}
