"""The transport over HTTP/1.1, for both drivers. `HttpLink` is its only entrance."""
