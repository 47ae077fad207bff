package aetherinfra.supervisor;

import module java.base;

/** Plain HTTP requests to one port, without a proxy and without redirects. */
record Http(String host, int port, Map<String, String> headers) {
    private static final int MAX_TEXT_BYTES = 4 << 20;

    /** The server has responded with a status other than 2xx. */
    static final class StatusException extends IOException {
        private static final long serialVersionUID = 1;
        final int status;

        StatusException(String path, int status) {
            super(path + " has responded with status " + status);
            this.status = status;
        }
    }

    /** Whether a request has failed with a certain status. */
    static boolean hasStatus(IOException error, int status) {
        return error instanceof StatusException response && response.status == status;
    }

    String get(String path, int seconds) throws IOException {
        return readText(open("GET", path, seconds));
    }

    String send(String method, String path, String content, int seconds) throws IOException {
        var connection = open(method, path, seconds);
        if (!content.isEmpty()) {
            var bytes = content.getBytes(StandardCharsets.UTF_8);
            try (var body = openBody(connection, "application/json", bytes.length)) {
                body.write(bytes);
            }
        }
        return readText(connection);
    }

    void upload(String path, Path file) throws IOException {
        var connection = open("PUT", path, Timeouts.TRANSFER);
        try (var body = openBody(connection, "application/octet-stream", Files.size(file))) {
            Files.copy(file, body);
        }
        readText(connection);
    }

    InputStream exchange(String path, byte[] content, int seconds) throws IOException {
        var connection = open("POST", path, seconds);
        try (var body = openBody(connection, "application/octet-stream", content.length)) {
            body.write(content);
        }
        return openResponse(connection);
    }

    InputStream read(String path) throws IOException {
        return openResponse(open("GET", path, Timeouts.TRANSFER));
    }

    void download(String path, Path file) throws IOException {
        try (var body = read(path)) {
            Files.copy(body, file, StandardCopyOption.REPLACE_EXISTING);
        }
    }

    /** Whether the port responds to a request in time, even with an error. */
    boolean responds(String path) {
        try {
            get(path, Timeouts.REQUEST);
            return true;
        } catch (IOException error) {
            return error instanceof StatusException;
        }
    }

    private HttpURLConnection open(String method, String path, int seconds) throws IOException {
        try {
            var url = new URI("http", null, host, port, path, null, null).toURL();
            var connection = (HttpURLConnection) url.openConnection(java.net.Proxy.NO_PROXY);
            connection.setRequestMethod(method);
            connection.setConnectTimeout(Timeouts.REQUEST * 1000);
            connection.setReadTimeout(seconds * 1000);
            connection.setInstanceFollowRedirects(false);
            headers.forEach(connection::setRequestProperty);
            return connection;
        } catch (URISyntaxException error) {
            throw new IOException(error);
        }
    }

    /** With a known length, the JDK neither buffers the body nor repeats the request. */
    private static OutputStream openBody(HttpURLConnection connection, String type, long length) throws IOException {
        connection.setRequestProperty("Content-Type", type);
        connection.setFixedLengthStreamingMode(length);
        connection.setDoOutput(true);
        return connection.getOutputStream();
    }

    private static InputStream openResponse(HttpURLConnection connection) throws IOException {
        int status = connection.getResponseCode();
        if (status / 100 != 2) {
            connection.disconnect();
            throw new StatusException(connection.getURL().getPath(), status);
        }
        return connection.getInputStream();
    }

    private static String readText(HttpURLConnection connection) throws IOException {
        try (var body = openResponse(connection)) {
            return new String(body.readNBytes(MAX_TEXT_BYTES), StandardCharsets.UTF_8);
        }
    }

    @Override
    public String toString() {
        return host + ":" + port; // The headers contain a key.
    }
}
