"""The transport over HTTP/1.1, for both drivers. Frames use its connections, and fall back to it."""
