package main

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"

	"golang.org/x/net/http2"
)

// Returns the gRPC status of a call with these very bytes.
// A server may answer before it has the whole body, and then reset the stream. curl loses such answers.
func statusOf(url string, body io.Reader) string {
	plain := http2.Transport{
		AllowHTTP: true,
		DialTLS:   func(network, address string, _ *tls.Config) (net.Conn, error) { return net.Dial(network, address) }}
	request := must(http.NewRequestWithContext(always, "POST", url, body))
	request.Header.Set("content-type", "application/grpc")
	answer := must(plain.RoundTrip(request))
	defer answer.Body.Close()
	if early := answer.Header.Get("grpc-status"); early != "" {
		return early
	}
	must(io.Copy(io.Discard, answer.Body))
	return answer.Trailer.Get("grpc-status")
}
