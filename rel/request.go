package rel

import (
	"errors"
	"maps"
	"slices"
	"time"
)

// WholeRow is the Request.Body that sends a row as a JSON object.
const WholeRow = "*"

// A Request is what a Lookup sends for each row. Credentials and headers may be references to secrets.
type Request struct {
	Method        string
	URLColumns    []string // that Lookup.URL names
	Body          string   // a column, WholeRow, or "" for none
	ContentType   string
	Headers       map[string]string
	HeaderColumns map[string]string // the column for each header

	User, Password                   string
	TokenURL, ClientID, ClientSecret string
	Scopes                           []string

	// Text and Status name the columns for the response's body and status, if any. They are the last of Lookup.Add, in
	// this order.
	Text, Status string

	Retries     int // negative: as the error policy says
	Concurrency int
	Timeout     time.Duration
	MaxBytes    int64
}

// Safe reports whether the method only reads.
func (r *Request) Safe() bool { return r.Method == "GET" || r.Method == "HEAD" }

// Reads returns the columns that the lookup names.
func (o Lookup) Reads() []string {
	if o.Query != nil {
		return o.Query.Parameters
	}
	r := o.Request
	if r == nil {
		return []string{o.By}
	}
	names := slices.Concat(r.URLColumns, slices.Sorted(maps.Values(r.HeaderColumns)))
	if r.Body != "" && r.Body != WholeRow {
		names = append(names, r.Body)
	}
	return names
}

var errRetractedRequest = errors.New("these rows can be retracted, and a request cannot: move the step before the query")
