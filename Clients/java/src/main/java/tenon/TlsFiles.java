package tenon;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.security.*;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.*;
import java.util.regex.Pattern;
import javax.net.ssl.*;

/**
 * The certificates of a client, which follow their files. Each change makes a new context, because a resumed session
 * would keep the old certificate.
 */
final class TlsFiles extends SSLContextSpi {
  /** The context for the newest files that fit together. Its socket factory is the same object until they change. */
  static final class Context extends SSLContext {
    Context(TlsFiles files) { super(files, files.loaded.context.getProvider(), "TLS"); }
  }

  private record Loaded(List<Object> stamps, SSLContext context, SSLSocketFactory sockets) {}

  private static final long CHECK_INTERVAL_MILLIS = 1_000;
  private static final Map<String, String> SIGNATURES =
      Map.of("EC", "SHA256withECDSA", "RSA", "SHA256withRSA", "EdDSA", "EdDSA");

  private final Path ca, certificate, key;
  private volatile Loaded loaded;
  private volatile long checkedAt = Transport.now();

  TlsFiles(Path ca, Path certificate, Path key) throws IOException, GeneralSecurityException {
    this.ca = ca;
    this.certificate = certificate;
    this.key = key;
    loaded = load();
  }

  @Override protected void engineInit(KeyManager[] keys, TrustManager[] trust, SecureRandom random)
      throws KeyManagementException {
    throw new KeyManagementException("this context takes its keys from files: create another one");
  }

  @Override protected SSLSocketFactory engineGetSocketFactory() { return newest().sockets; }

  @Override protected SSLServerSocketFactory engineGetServerSocketFactory() {
    return context().getServerSocketFactory();
  }

  @Override protected SSLEngine engineCreateSSLEngine() { return context().createSSLEngine(); }

  @Override protected SSLEngine engineCreateSSLEngine(String host, int port) {
    return context().createSSLEngine(host, port);
  }

  @Override protected SSLSessionContext engineGetServerSessionContext() { return context().getServerSessionContext(); }

  @Override protected SSLSessionContext engineGetClientSessionContext() { return context().getClientSessionContext(); }

  private SSLContext context() { return newest().context; }

  private Loaded newest() {
    if (Transport.now() - checkedAt < CHECK_INTERVAL_MILLIS) return loaded;
    checkedAt = Transport.now();
    try {
      if (!stamps().equals(loaded.stamps)) loaded = load();
      return loaded;
    } catch (IOException | GeneralSecurityException | IllegalArgumentException unfinished) {
      // During a renewal, a file can be missing, or belong to another key. The next check tries again.
      return loaded;
    }
  }

  private List<Object> stamps() throws IOException {
    List<Object> stamps = new ArrayList<>();
    for (Path file : certificate == null ? List.of(ca) : List.of(ca, certificate, key)) {
      var state = Files.readAttributes(file, BasicFileAttributes.class);
      Collections.addAll(stamps, state.fileKey(), state.size(), state.lastModifiedTime());
    }
    return stamps;
  }

  private Loaded load() throws IOException, GeneralSecurityException {
    List<Object> stamps = stamps();
    KeyStore trusted = KeyStore.getInstance("PKCS12"), own = KeyStore.getInstance("PKCS12");
    trusted.load(null, null);
    own.load(null, null);
    for (Certificate each : certificates(ca)) trusted.setCertificateEntry("ca" + trusted.size(), each);
    if (certificate != null) {
      Certificate[] chain = certificates(certificate);
      own.setKeyEntry("client", secretOf(chain[0].getPublicKey()), new char[0], chain);
    }
    var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    trust.init(trusted);
    var keys = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    keys.init(own, new char[0]);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(keys.getKeyManagers(), trust.getTrustManagers(), null);
    return new Loaded(stamps, context, context.getSocketFactory());
  }

  /** Reads the private key. A key store would also take the key of another certificate. */
  private PrivateKey secretOf(PublicKey known) throws IOException, GeneralSecurityException {
    var encoded = new PKCS8EncodedKeySpec(blocks(key, "PRIVATE KEY").get(0));
    PrivateKey secret = KeyFactory.getInstance(known.getAlgorithm()).generatePrivate(encoded);
    if (!SIGNATURES.containsKey(known.getAlgorithm())) return secret;
    var signature = Signature.getInstance(SIGNATURES.get(known.getAlgorithm()));
    signature.initSign(secret);
    signature.update(known.getEncoded());
    byte[] proof = signature.sign();
    signature.initVerify(known);
    signature.update(known.getEncoded());
    if (!signature.verify(proof)) throw new KeyException(key + " is not the key of " + certificate);
    return secret;
  }

  private static Certificate[] certificates(Path file) throws IOException, GeneralSecurityException {
    var all = new ByteArrayOutputStream();
    blocks(file, "CERTIFICATE").forEach(all::writeBytes);
    var factory = CertificateFactory.getInstance("X.509");
    return factory.generateCertificates(new ByteArrayInputStream(all.toByteArray())).toArray(new Certificate[0]);
  }

  /** Returns the blocks of a PEM file with this label. The file can also have comments and revocation lists. */
  private static List<byte[]> blocks(Path file, String label) throws IOException {
    var whole = Pattern.compile("(?m)^-----BEGIN " + label + "-----([^-]+)-----END");
    var found = whole.matcher(Files.readString(file)).results();
    List<byte[]> blocks = found.map(block -> Base64.getMimeDecoder().decode(block.group(1))).toList();
    if (blocks.isEmpty()) throw new IOException(file + " has no complete block BEGIN " + label);
    return blocks;
  }
}
