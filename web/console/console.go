// Package console serves the built files of the web console, whose TypeScript source is in src. make console builds
// them, and they are committed, so that building Weir needs no Node.
//
// Concurrency: all functions may be called concurrently. Durability: none.
package console

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"embed"
	"net/http"
	"path"
	"strings"
	"sync"
)

//go:embed dist/index.html
var page string

//go:embed dist/assets
var assets embed.FS

// nonceMark stands for the nonce in the page and in its policy. The editor needs one to add its styles.
const nonceMark = "CSP_NONCE"

// policy lets the page load and call only its own origin, and forbids turning a string into markup or code.
const policy = "default-src 'none'; script-src 'self'; style-src 'self' 'nonce-" + nonceMark + "'; img-src 'self' data:; " +
	"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// ServePage responds with the console's one page.
func ServePage(w http.ResponseWriter, _ *http.Request) {
	nonce, h := rand.Text(), w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", strings.Replace(policy, nonceMark, nonce, 1))
	h.Set("Cache-Control", "no-store")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("X-Content-Type-Options", "nosniff")
	_, _ = w.Write([]byte(strings.Replace(page, nonceMark, nonce, 1))) // the client may be gone
}

// mediaTypes does not depend on the machine, as package mime does.
var mediaTypes = map[string]string{
	".js":  "text/javascript; charset=utf-8",
	".css": "text/css; charset=utf-8",
	".svg": "image/svg+xml",
	".txt": "text/plain; charset=utf-8",
}

var compressed sync.Map // of the gzipped assets, by name

// ServeAsset responds with a file that the page loads. If there is none of that name, it writes nothing and returns
// false.
func ServeAsset(w http.ResponseWriter, r *http.Request, name string) bool {
	body, err := assets.ReadFile("dist/assets/" + name)
	if err != nil {
		return false
	}
	h := w.Header()
	h.Set("Content-Type", mediaTypes[path.Ext(name)])
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Vary", "Accept-Encoding")
	if path.Ext(name) != ".txt" { // the other names have a hash of the content
		h.Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		h.Set("Content-Encoding", "gzip")
		body = gzipped(name, body)
	}
	_, _ = w.Write(body) // the client may be gone
	return true
}

func gzipped(name string, body []byte) []byte {
	if known, ok := compressed.Load(name); ok {
		return known.([]byte)
	}
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	_, _ = z.Write(body) // a buffer does not fail
	_ = z.Close()
	compressed.Store(name, out.Bytes())
	return out.Bytes()
}
