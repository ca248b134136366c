package meter

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// Handler returns an S3 server with its requests recorded and delayed. Clients must put the bucket in the path.
func (m *Meter) Handler(server http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		// As on a network, a request that was sent takes effect even if its client dies meanwhile.
		r = r.WithContext(context.WithoutCancel(r.Context()))
		r.Body = io.NopCloser(bytes.NewReader(body))
		m.wait(r.Context())
		request := Request{Kind: Kind(r.Method), Key: keyOf(r.URL.Path), Bytes: int64(len(body))}
		if query := r.URL.Query(); query.Has("list-type") {
			request.Kind, request.Key = List, query.Get("prefix")
		} else if r.Method == http.MethodPost {
			request.Kind = Put
		}
		reply := &response{header: w.Header(), status: http.StatusOK}
		server.ServeHTTP(reply, r)
		request.At, request.Failed = clock.Wall().Now(), reply.status >= http.StatusBadRequest
		if request.Kind == Get && !request.Failed {
			request.Bytes = int64(reply.Len())
		}
		m.add(request)
		w.WriteHeader(reply.status)
		_, _ = reply.WriteTo(w) // the client may be gone
	})
}

// A response is held back until its request is in the log.
type response struct {
	bytes.Buffer
	header http.Header
	status int
}

func (r *response) Header() http.Header { return r.header }

func (r *response) WriteHeader(status int) { r.status = status }

// keyOf returns a path without its bucket.
func keyOf(path string) string {
	_, key, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return key
}

// Proxy forwards requests to an S3 server. It keeps their Host header, because that is signed.
func Proxy(endpoint *url.URL) http.Handler {
	return &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = endpoint.Scheme, endpoint.Host },
		Transport: &http.Transport{MaxIdleConnsPerHost: 512, IdleConnTimeout: 5 * time.Second, DisableCompression: true},
	}
}
