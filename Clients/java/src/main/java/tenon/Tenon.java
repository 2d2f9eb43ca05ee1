package tenon;

import java.io.IOException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.List;
import java.util.function.Supplier;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocketFactory;

/**
 * The connections to a cluster. Create one client for a process. Threads can share all objects of this library, and a
 * call that fails throws a {@link TenonException}.
 */
public final class Tenon implements AutoCloseable {
  private static final long TIMEOUT_MILLIS = 10_000;

  private final Transport transport;

  /** Creates a client without TLS of its own: for http on loopback, or for certificates that the JVM trusts. */
  public Tenon(List<String> endpoints, String token) { this(endpoints, token, null); }

  /**
   * Creates a client, which connects at its first call.
   *
   * @param endpoints the URLs of the nodes' HTTP addresses; the client begins with the first, and each address of a
   *     name counts as a node
   * @param token a service token, from {@code tenon access token create}
   * @param tls the context for https, for example from {@link #tls}; null for the default of the JVM
   */
  public Tenon(List<String> endpoints, String token, SSLContext tls) { this(endpoints, token, tls, false); }

  /** Creates a client for which http may carry the token beyond loopback, such as to a proxy. */
  public static Tenon allowingPlainHttp(List<String> endpoints, String token) {
    return new Tenon(endpoints, token, null, true);
  }

  private Tenon(List<String> endpoints, String token, SSLContext tls, boolean allowsPlainHttp) {
    List<Endpoint> checked = Endpoint.parsed(endpoints, tls != null, allowsPlainHttp);
    if (token == null) {
      throw new IllegalArgumentException("the token is null: pass a service token from `tenon access token create`");
    }
    if (!token.strip().matches("[ -~]*")) throw new IllegalArgumentException("the token has an invalid character");
    boolean needsTls = checked.stream().anyMatch(endpoint -> endpoint.hasTls);
    transport = new Transport(checked, token.strip(), needsTls ? sockets(tls) : () -> null);
  }

  /**
   * Reads the PEM files {@code ca.pem}, {@code client.pem} and {@code client.key}. The last two may be null. The
   * context follows changes of the files.
   */
  public static SSLContext tls(Path ca, Path certificate, Path key) throws IOException, GeneralSecurityException {
    return new TlsFiles.Context(new TlsFiles(ca, certificate, key));
  }

  /** Returns a keyspace, without a request. Each of its calls may take 10 s, with all attempts. */
  public Keyspace keyspace(String name) {
    return new Keyspace(new Calls(transport, name, TIMEOUT_MILLIS), false);
  }

  /**
   * Ends the client's consumers, watches, running calls, futures, threads and connections. Consumers get 5 s to return
   * their jobs. A lock is no longer renewed, and stays taken until its lease ends. So close locks first.
   */
  @Override public void close() { transport.close(); }

  /** Returns a source of factories that gives another object only for other certificates. */
  private static Supplier<SSLSocketFactory> sockets(SSLContext tls) {
    if (tls instanceof TlsFiles.Context) return tls::getSocketFactory;
    var fixed = tls == null ? (SSLSocketFactory) SSLSocketFactory.getDefault() : tls.getSocketFactory();
    return () -> fixed;
  }
}
