// Put, get, watch and lease over the JSON gateway, using only the JDK:
// java Main.java http://127.0.0.1:2379

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandler;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Base64;
import java.util.regex.Pattern;

public class Main {
    static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    static String endpoint;

    public static void main(String[] arguments) throws Exception {
        endpoint = arguments[0];

        put("color", "blue", "0");
        String request = "{\"key\": \"%s\"}".formatted(encoded("color"));
        String found = call("kv/range", request, BodyHandlers.ofString());
        System.out.println("color is " + decoded(field("value", found)));

        String watch = "{\"create_request\": {\"key\": \"%s\"}}".formatted(encoded("color"));
        try (var lines = call("watch", watch, BodyHandlers.ofLines())) {
            var events = lines.iterator();
            events.next(); // the watch is there, and sees every change from here on
            put("color", "green", "0");
            System.out.println("color became " + decoded(field("value", events.next())));
        }

        String lease = field("ID", call("lease/grant", "{\"TTL\": 60}", BodyHandlers.ofString()));
        put("online/java", "yes", lease);
        System.out.println("online for 60 seconds");
    }

    static void put(String key, String value, String lease) throws Exception {
        String body = "{\"key\": \"%s\", \"value\": \"%s\", \"lease\": \"%s\"}";
        call("kv/put", body.formatted(encoded(key), encoded(value), lease), BodyHandlers.discarding());
    }

    static <T> T call(String path, String body, BodyHandler<T> handler) throws Exception {
        var request = HttpRequest.newBuilder(URI.create(endpoint + "/v3/" + path))
                .timeout(Duration.ofSeconds(10))
                .POST(HttpRequest.BodyPublishers.ofString(body))
                .build();
        var answer = HTTP.send(request, handler);
        if (answer.statusCode() != 200) {
            throw new IllegalStateException(path + ": HTTP status " + answer.statusCode());
        }
        return answer.body();
    }

    static String field(String name, String json) {
        var matcher = Pattern.compile("\"" + name + "\":\"([^\"]*)\"").matcher(json);
        if (!matcher.find()) {
            throw new IllegalStateException("no " + name + " in " + json);
        }
        return matcher.group(1);
    }

    static String encoded(String text) {
        return Base64.getEncoder().encodeToString(text.getBytes(StandardCharsets.UTF_8));
    }

    static String decoded(String base64) {
        return new String(Base64.getDecoder().decode(base64), StandardCharsets.UTF_8);
    }
}
