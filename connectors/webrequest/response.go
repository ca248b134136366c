package webrequest

import (
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/charset"
)

const longestWait = time.Hour // that a server may ask for

// Transient reports whether a request that got this status may succeed later.
func Transient(status int) bool {
	return status == http.StatusTooManyRequests || status == http.StatusRequestTimeout || status == http.StatusTooEarly || status >= 500
}

// RetryAfter returns how long the server asks the client to wait.
func RetryAfter(header http.Header, now time.Time) (wait time.Duration) {
	after := header.Get("Retry-After")
	if n, err := strconv.Atoi(after); err == nil {
		wait = time.Duration(n) * time.Second
	} else if at, err := http.ParseTime(after); err == nil {
		wait = at.Sub(now)
	}
	return min(wait, longestWait)
}

// Charset returns the character set that Content-Type names, or "".
func Charset(header http.Header) string {
	_, params, err := mime.ParseMediaType(header.Get("Content-Type"))
	if err != nil {
		return ""
	}
	return params["charset"]
}

// UTF8 decodes a body that the server says is in another encoding.
func UTF8(header http.Header, body []byte) ([]byte, error) {
	name := Charset(header)
	if strings.EqualFold(name, "us-ascii") { // the library would take it for Windows-1252
		name = ""
	}
	enc, err := charset.Named(name)
	if err != nil {
		return body, fmt.Errorf("the answer's encoding: %w", err)
	}
	return charset.Convert(body, enc)
}
