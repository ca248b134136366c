package web

import (
	"bytes"
	"io"
	"net/http"

	"github.com/weirstream/weir/api"
)

// Client returns a client that calls a handler directly, without a network. It buffers each response.
func Client(h http.Handler) *api.Client {
	c, err := api.NewClient(api.Options{Addresses: []string{"localhost"}, Transport: inProcess{h}})
	if err != nil {
		panic(err) // the address is valid
	}
	return c
}

type inProcess struct{ handler http.Handler }

func (t inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	if r = r.Clone(r.Context()); r.Body == nil {
		r.Body = http.NoBody
	}
	defer r.Body.Close()
	r.Header.Set(api.CredentialsHeader, api.IncludeCredentials) // they stay in this process
	w := &bufferedResponse{header: http.Header{}, status: http.StatusOK}
	t.handler.ServeHTTP(w, r)
	return &http.Response{StatusCode: w.status, Status: http.StatusText(w.status), ProtoMajor: 1, ProtoMinor: 1, Header: w.header, Body: io.NopCloser(&w.body)}, nil
}

type bufferedResponse struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (b *bufferedResponse) Header() http.Header         { return b.header }
func (b *bufferedResponse) WriteHeader(status int)      { b.status = status }
func (b *bufferedResponse) Write(p []byte) (int, error) { return b.body.Write(p) }
