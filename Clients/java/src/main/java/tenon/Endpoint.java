package tenon;

import java.io.IOException;
import java.net.InetAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A checked URL, whose host can be a name for several nodes. The token never crosses a network in clear text. */
final class Endpoint {
  private static final int ADDRESSES_MAX = 32, PORT_MAX = 65_535;
  /** {@link URI#getHost} knows no name with an underscore, such as those of Docker Compose. */
  private static final Pattern AUTHORITY = Pattern.compile("(?:\\[(.+)]|([\\w.-]+))(?::(\\d{1,5})?)?");
  private static final Pattern IPV4 = Pattern.compile("\\d+(\\.\\d+){3}");

  final URI url;
  final String host;
  final int port;
  final boolean hasTls;
  /** Whether the host is a name, whose addresses can change. */
  final boolean isName;
  /** The addresses that the check of the URL has found. */
  final List<InetAddress> firstAddresses;
  private final boolean needsLoopback;
  private volatile IOException lookupFailure;

  private Endpoint(URI url, boolean allowsPlainHttp) {
    Matcher parts = AUTHORITY.matcher(url.getRawAuthority() == null ? "" : url.getRawAuthority());
    if (!parts.matches() || parts.group(3) != null && Integer.parseInt(parts.group(3)) > PORT_MAX) {
      throw new IllegalArgumentException("an endpoint must be a host, with a port up to " + PORT_MAX);
    }
    this.url = url;
    hasTls = url.getScheme().equals("https");
    host = parts.group(1) != null ? parts.group(1) : parts.group(2);
    port = parts.group(3) != null ? Integer.parseInt(parts.group(3)) : hasTls ? 443 : 80;
    isName = parts.group(1) == null && !IPV4.matcher(host).matches();
    needsLoopback = !hasTls && !allowsPlainHttp;
    firstAddresses = needsLoopback || !isName ? addressesIfAny() : List.of();
    if (needsLoopback && firstAddresses.isEmpty()) {
      throw new IllegalArgumentException(
          "http would send the token to " + host + " in clear text: use https, or allowingPlainHttp");
    }
  }

  /** Checks the URLs. An error repeats no URL, because a wrong one can contain a secret. */
  static List<Endpoint> parsed(List<String> urls, boolean needsTls, boolean allowsPlainHttp) {
    String schemes = needsTls ? "https" : "https?";
    if (urls.isEmpty() || !urls.stream().allMatch(url -> url.matches(schemes + "://[^/@]+(/.*)?"))) {
      throw new IllegalArgumentException("the endpoints must be URLs of " + schemes + ", without a user or a password");
    }
    return urls.stream().map(url -> new Endpoint(URI.create(url.replaceAll("/+$", "")), allowsPlainHttp)).toList();
  }

  /** Returns the present addresses. Throws if there is none, or if one would reveal the token. */
  private List<InetAddress> lookUp() throws IOException {
    List<InetAddress> addresses = Arrays.stream(InetAddress.getAllByName(host)).distinct().toList();
    if (needsLoopback && !addresses.stream().allMatch(InetAddress::isLoopbackAddress)) {
      throw new UnknownHostException(host + " has an address beyond loopback");
    }
    return addresses.stream().limit(ADDRESSES_MAX).toList();
  }

  /** Returns the present addresses; none if the lookup fails. */
  List<InetAddress> addressesIfAny() {
    try {
      return lookUp();
    } catch (IOException failure) {
      lookupFailure = failure;
      return List.of();
    }
  }

  /** Returns the reason why the name has no address yet. */
  IOException lookupFailure() {
    IOException last = lookupFailure;
    return last != null ? last : new IOException("the lookup of " + host + " has not ended");
  }
}
