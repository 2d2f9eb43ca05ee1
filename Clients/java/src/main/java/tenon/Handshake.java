package tenon;

import java.io.IOException;
import java.net.Socket;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.List;
import java.util.regex.Pattern;
import javax.net.ssl.*;

/** Starts TLS on a socket, and recognises refused certificates. */
final class Handshake {
  /** The alerts with which a server refuses a certificate. Source: RFC 8446, section 6.2. */
  private static final Pattern REFUSAL =
      Pattern.compile("Received fatal alert: \\w*(certificate|unknown_ca|access_denied|decrypt_error)");
  /** The type of a dNSName. Source: RFC 5280, section 4.2.1.6. */
  private static final Integer DNS_NAME = 2;

  private Handshake() {}

  /** Returns a secure socket to a node whose certificate has the host of the endpoint. */
  static SSLSocket run(Socket plain, Endpoint endpoint, SSLSocketFactory tls) throws IOException {
    var secure = (SSLSocket) tls.createSocket(plain, endpoint.host, endpoint.port, true);
    // The JDK checks the chain in any case, but refuses each name with an underscore.
    boolean needsOwnCheck = endpoint.isName && endpoint.host.contains("_");
    var parameters = secure.getSSLParameters();
    parameters.setEndpointIdentificationAlgorithm(needsOwnCheck ? "" : "HTTPS");
    secure.setSSLParameters(parameters);
    secure.startHandshake();
    if (needsOwnCheck) requireName((X509Certificate) secure.getSession().getPeerCertificates()[0], endpoint.host);
    return secure;
  }

  /** Whether one side of a connection has refused the certificate of the other side. */
  static boolean isRefusal(IOException error) {
    boolean isAlert = error instanceof SSLException && REFUSAL.matcher(String.valueOf(error.getMessage())).find();
    return isAlert || error.getCause() instanceof CertificateException;
  }

  /** Accepts only the exact name, and no wildcard. */
  private static void requireName(X509Certificate certificate, String host) throws SSLException {
    try {
      Collection<List<?>> names = certificate.getSubjectAlternativeNames();
      for (List<?> name : names == null ? List.<List<?>>of() : names) {
        if (DNS_NAME.equals(name.get(0)) && host.equalsIgnoreCase((String) name.get(1))) return;
      }
      throw new CertificateException("the node's certificate lacks the name " + host);
    } catch (CertificateException refusal) {
      throw new SSLException(refusal.getMessage(), refusal);
    }
  }
}
