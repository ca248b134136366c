package plan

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
	Method        string            `plan:"Method"`
	URLColumns    []string          `plan:"URLColumns"` // that Lookup.URL names
	Body          string            `plan:"Body"`       // a column, WholeRow, or "" for none
	ContentType   string            `plan:"ContentType"`
	Headers       map[string]string `plan:"Headers"`
	HeaderColumns map[string]string `plan:"HeaderColumns"` // the column for each header

	User         string   `plan:"User"`
	Password     string   `plan:"Password"`
	TokenURL     string   `plan:"TokenURL"`
	ClientID     string   `plan:"ClientID"`
	ClientSecret string   `plan:"ClientSecret"`
	Scopes       []string `plan:"Scopes"`

	// Text and Status name the columns for the response's body and status, if any. They are the last of Lookup.Add, in
	// this order.
	Text   string `plan:"Text"`
	Status string `plan:"Status"`

	Retries     int           `plan:"Retries"` // negative: as the error policy says
	Concurrency int           `plan:"Concurrency"`
	Timeout     time.Duration `plan:"Timeout"`
	MaxBytes    int64         `plan:"MaxBytes"`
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
