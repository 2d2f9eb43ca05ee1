import java.io.ByteArrayInputStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** The Java part of clients.py. The default client offers HTTP/2 with each request. */
class Client {
    public static void main(String[] urls) throws Exception {
        var client = HttpClient.newHttpClient();
        var value = Files.readAllBytes(Path.of("value"));
        var bodies = List.of(
            BodyPublishers.ofByteArray(value),
            BodyPublishers.ofInputStream(() -> new ByteArrayInputStream(value)));
        for (var url : urls) {
            for (int number = 0; number < bodies.size(); number++) {
                var request = HttpRequest.newBuilder(URI.create(url + number))
                    .header("Authorization", System.getenv("LOGIN"));
                client.send(request.PUT(bodies.get(number)).build(), BodyHandlers.discarding());
                System.out.print(client.send(request.GET().build(), BodyHandlers.ofString()).body());
            }
        }
    }
}
